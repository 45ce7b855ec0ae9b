// Why something happened: the chain of its diagnosis, or else the way back along its causes.

import type { Events, Report } from "./report";

/** The maximum number of causes that are looked at, and that are told. */
const CAUSES_MAX = 40;
const TOLD_MAX = 12;
/** Events of one node with the same rule within this time in µs are told once. */
const SAME_MOMENT = 100_000;
/** How long before an interruption its cause may lie, in µs. */
const BEFORE_INTERRUPTION = 1_000_000;

/** The events that led to another one, oldest first. */
export function why({ story, chains }: Report, subject: number): number[] {
  const { events } = story;
  const isDiagnosed = "~x".includes(events.kinds[subject]!);
  const chain = isDiagnosed && chains.find((one) => one.includes(subject));
  if (chain) return chain.filter((event) => !"~x".includes(events.kinds[event]!));
  // An interruption is explained by what ended it.
  const isClient = events.kinds[subject] === "~";
  const end = isClient ? otherEvent(events, subject, 1, true) : subject;
  const earliest = isClient
    ? events.at[otherEvent(events, subject, -1, false)]! - BEFORE_INTERRUPTION
    : 0;
  const partition = events.partition[subject]!;
  const isRelated = (event: number) =>
    partition === -1 || [-1, partition].includes(events.partition[event]!);

  const found = new Set<number>();
  const seen = new Set<number>();
  const open = [end];
  while (open.length > 0 && found.size < CAUSES_MAX) {
    open.sort((one, other) => one - other);
    const event = open.pop()!;
    if (seen.has(event)) continue;
    seen.add(event);
    if (event !== end && isRelated(event)) found.add(event);
    for (const distance of events.causes[event]!) open.push(event - distance);
  }

  const nodes = new Set([...found].map((event) => name(events, event)));
  for (let event = 0; event < end; event++) {
    if (events.kinds[event] !== "!") continue;
    const step = story.steps.find(
      (one) => one.at === events.at[event] && one.id === name(events, event),
    );
    const isHit = (node: string) => nodes.has(node);
    if (found.size === 0 || step?.nodes.some(isHit)) found.add(event);
  }
  const told: number[] = [];
  // Earlier faults may still last.
  const isRecent = (event: number) => events.kinds[event] === "!" || events.at[event]! >= earliest;
  for (const event of [...found].filter(isRecent).sort((one, other) => one - other)) {
    const isSame = (other: number) =>
      events.who[other] === events.who[event] &&
      (events.texts[other] === events.texts[event] ||
        (events.rule[event] !== -1 && events.rule[other] === events.rule[event])) &&
      events.at[event]! - events.at[other]! <= SAME_MOMENT;
    if (!told.some(isSame)) told.push(event);
  }
  // If there are too many, what decided comes before what only followed.
  const decisive = told.filter((event) => events.kinds[event] !== ".").slice(-TOLD_MAX);
  const others = told.filter((event) => events.kinds[event] === ".");
  const room = TOLD_MAX - decisive.length;
  return [...decisive, ...(room > 0 ? others.slice(-room) : [])].sort((one, other) => one - other);
}

export function name(events: Events, event: number): string {
  return events.names[events.who[event]!]!;
}

/** The event with which an interruption ends or begins, from this one on forwards or backwards. */
function otherEvent(events: Events, from: number, by: 1 | -1, isEnd: boolean): number {
  for (let event = from; event >= 0 && event < events.at.length; event += by) {
    const isSame = events.kinds[event] === "~" && events.who[event] === events.who[from];
    // Only what ends an interruption has a cause.
    if (isSame && events.causes[event]!.length > 0 === isEnd) return event;
  }
  return from;
}
