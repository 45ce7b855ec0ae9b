// What a message is called in the picture, and what it says.

import { t, translate, type Phrase } from "../language";
import type { Story } from "../report";
import type { Flight } from "./flights";

/**
 * By `MessageKind` of `traffic.rs`, unless the error or the number 1 has its own words. `{0}` sends
 * to `{1}`, and `{2}` is the number.
 */
const WORDS: Record<string, [label: Phrase, sentence: Phrase]> = {
  connect: ["connect", "{0} tries to connect to {1}."],
  ballot: ["for {2}", "{0} tells {1} that it votes for {2}."],
  "known-leader": ["{2} leads", "{0} tells {1} that {2} is the leader."],
  "ask-pre-vote": ["pre-vote?", "{0} asks {1} whether it would get its vote."],
  "ask-vote": ["vote?", "{0} asks {1} for its vote in epoch {2}."],
  yes: ["yes", "{0} says yes to {1}."],
  no: ["no", "{0} says no to {1}."],
  "new-leader": ["I lead", "{0} tells {1} that it leads in epoch {2}."],
  resign: ["I resign", "{0} tells {1} that it no longer leads."],
  "catch-up": ["compare logs", "{0} compares its log with that of {1}."],
  proposal: ["proposal", "{0} proposes change {2} to {1}."],
  ack: ["stored", "{0} tells {1} that change {2} is on its disk."],
  commit: ["commit", "{0} tells {1} that change {2} is committed."],
  heartbeat: ["heartbeat", "{0} shows {1} that it is alive."],
  write: ["write", "{0} asks {1} to write."],
  read: ["read", "{0} reads from {1}."],
  notice: ["changed", "{0} tells {1} that something has changed."],
  produce: ["records", "{0} sends {2} records to {1}."],
  "one produce": ["record", "{0} sends a record to {1}."],
  written: ["acknowledged", "{0} acknowledges the write of {1}."],
  fetch: ["fetch", "{0} asks {1} for new records. That also tells how far it is."],
  records: ["records", "{0} gives {2} records to {1}."],
  "one records": ["record", "{0} gives a record to {1}."],
  "no-records": ["nothing new", "{0} has nothing new for {1}."],
  diverged: ["truncate", "{0} tells {1} that the end of its log is not the leader's."],
  "leader-change": ["new roles", "{0} tells {1} who leads and who is in sync."],
  "isr-change": ["new ISR?", "{0} asks {1} to change the ISR."],
  register: ["register", "{0} registers with {1}."],
  join: ["join", "{0} asks {1} to let it into the group."],
  assign: ["my share?", "{0} asks {1} for its partitions."],
  assignment: ["your share", "{0} tells {1} which partitions to read."],
  leave: ["leave", "{0} tells {1} that it is leaving."],
  "commit-offsets": ["offsets", "{0} tells {1} how far it has read."],
  "new-producer": ["producer id?", "{0} asks {1} for a producer id and an epoch."],
  "add-to-transaction": ["add", "{0} asks {1} to add a partition to a transaction."],
  "commit-transaction": ["commit", "{0} asks {1} to commit the transaction."],
  "abort-transaction": ["abort", "{0} asks {1} to abort the transaction."],
  marker: ["marker", "{0} asks {1} to mark the end of a transaction in its log."],
  lookup: ["who leads?", "{0} asks {1} where to turn."],
  request: ["request", "{0} sends a request to {1}."],
  answer: ["ok", "{0} answers {1}."],
  REBALANCE_IN_PROGRESS: ["join again", "{0} tells {1} to join the group again."],
  refusal: ["refused", "{0} refuses the request of {1}: {2}."],
};

const FATES = {
  arrives: undefined,
  cut: "It is lost: the network is cut.",
  unheard: "It never arrives.",
  waits: "It has to wait: the receiver is paused.",
  resent: "It was lost before, and is now sent again.",
} as const;

function valuesOf(flight: Flight, story: Story): string[] {
  const namesServer = flight.kind === "ballot" || flight.kind === "known-leader";
  const server = story.servers.find((one) => one.id === flight.number)?.name ?? t("nobody");
  return [flight.from, flight.to, namesServer ? server : String(flight.error ?? flight.number)];
}

function wordsOf({ kind, number, error }: Flight) {
  return (error && WORDS[error]) || (number === 1 && WORDS[`one ${kind}`]) || WORDS[kind]!;
}

export function labelOf(flight: Flight, story: Story): string {
  return translate(wordsOf(flight)[0], ...valuesOf(flight, story));
}

export function sentenceOf(flight: Flight, story: Story): string {
  const fate = FATES[flight.fate];
  const sentence = translate(wordsOf(flight)[1], ...valuesOf(flight, story));
  return fate ? `${sentence} ${t(fate)}` : sentence;
}

/** What the protocol calls it. */
export function nameOf(flight: Flight): string {
  return flight.is_answer ? t("the response to {0}", flight.name) : flight.name;
}
