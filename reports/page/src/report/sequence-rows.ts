// The rows of a message sequence diagram. They show the order of events and are not to scale,
// because a message takes microseconds and a timeout takes seconds.

import { render, t } from "../shared/language";
import { valueAt, type Column, type Purpose, type Recording, type Track } from "../shared/report";
import { isDelivered, type Flight } from "../shared/scene/flights";
import { labelOf } from "../shared/scene/words";

/** The space above each kind of row. */
const HEIGHTS = { send: 20, arrival: 8, note: 21 };
/** The space above a change of state that fits next to the one before it. */
const STAGGER = 4;
/** A pause of at least this many µs is marked. */
const PAUSE_MIN = 100_000;
const PAUSE_HEIGHT = 18;

/** Something that happens on one lifeline. */
export interface Note {
  at: number;
  node: string;
  text: string;
  look: "fault" | "step" | "commit" | "leader" | "stopped" | "running";
}

export interface Row {
  at: number;
  y: number;
  kind: keyof typeof HEIGHTS;
  /** The messages that are sent or that arrive. A broadcast has one row. */
  flights: Flight[];
  notes: Note[];
  /** The pause before this row, if it is long. */
  pause?: { length: number; y: number };
}

/** What a diagram shows. */
export interface Excerpt {
  from: number;
  to: number;
  show: Purpose[];
  nodes: string[];
  flights: Flight[];
}

export function isState({ look }: Note): boolean {
  return look === "leader" || look === "stopped" || look === "running";
}

/** A broker's replica of the only partition. With several partitions, it has no single role. */
function replicaOn(node: string, { partitions, brokers }: Recording) {
  const own = partitions.filter((partition) => !partition.is_internal);
  if (own.length !== 1) return undefined;
  return own[0]!.replicas.find((replica) => brokers[replica.broker]!.name === node);
}

/** A node's state or role at the start of the excerpt, and each change. */
function statesOf(node: string, recording: Recording, { from, to, show }: Excerpt): Note[] {
  const { servers, brokers, clients, guests } = recording;
  // A combined node has two roles. The messages decide which one is shown.
  const isAboutQuorum = show.includes("votes") || show.includes("quorum");
  const all = isAboutQuorum ? [...servers, ...brokers] : [...brokers, ...servers];
  const process = [...all, ...clients, ...guests].find(({ name }) => name === node)!;
  const states: Track<(typeof process.state.is)[number]> = process.state;
  const roles = replicaOn(node, recording)?.role ?? { at: [], is: [] };
  const changes = [...states.at, ...roles.at].filter((at) => from < at && at <= to);

  const notes: Note[] = [];
  let previous = "running";
  for (const at of [from, ...changes.sort((a, b) => a - b)]) {
    let state = valueAt(states, at);
    const role = valueAt(roles, at);
    if (state === "serving" && role) state = role[0] ? "leading" : "following";
    if (!state || state === previous) continue;
    previous = state;
    let look: Note["look"] = "running";
    if (state === "leading" || state === "standalone") look = "leader";
    if (state === "down" || state === "paused" || state === "ended") look = "stopped";
    notes.push({ at, node, text: t(`state-${state}`), look });
  }
  return notes;
}

function timesOfIncrease(column: Column, { samples }: Recording): number[] {
  const times = [];
  for (let index = 0; index < column.length; index += 2) {
    if (column[index + 1]! > (column[index - 1] ?? 0)) times.push(samples[column[index]!]!);
  }
  return times;
}

/** The times at which a node, as the leader, commits what the shown messages replicate. */
function commitsOf(node: string, recording: Recording, show: Purpose[]): number[] {
  // If messages are sampled, so are the logs, and the exact times are unknown.
  if (recording.traffic?.spacing !== 0) return [];
  const server = recording.servers.find(({ name }) => name === node);
  if (server && show.includes("quorum")) {
    const times = timesOfIncrease(server.committed, recording);
    return times.filter((at) => valueAt(server.state, at) === "leading");
  }
  const replica = replicaOn(node, recording);
  if (replica && show.includes("replication")) {
    const times = timesOfIncrease(replica.high_watermark, recording);
    return times.filter((at) => valueAt(replica.role, at)?.[0]);
  }
  return [];
}

/** What the guests have logged, which relates their messages to what they were doing. */
function logLinesOf({ events, guests }: Recording, { from, to, nodes }: Excerpt): Note[] {
  const notes: Note[] = [];
  for (const [event, at] of events.at.entries()) {
    if (at < from || at > to || events.logger[event] === -1) continue;
    const node = events.names[events.who[event]!]!;
    if (nodes.includes(node) && guests.some(({ name }) => name === node)) {
      notes.push({ at, node, text: render(events.texts[event]!), look: "step" });
    }
  }
  return notes;
}

function notesOf(recording: Recording, excerpt: Excerpt): Note[] {
  const { from, to, show, nodes } = excerpt;
  const notes = logLinesOf(recording, excerpt);
  for (const step of recording.steps) {
    const node = step.nodes.find((name) => nodes.includes(name));
    const look = step.kind === "repair" || step.kind === "command" ? "step" : "fault";
    if (node) notes.push({ at: step.at, node, text: render(step.action), look });
  }
  const text = t("cluster-committed");
  for (const node of nodes) {
    notes.push(...statesOf(node, recording, excerpt));
    for (const at of commitsOf(node, recording, show)) {
      notes.push({ at, node, text, look: "commit" });
    }
  }
  return notes.filter(({ at }) => from <= at && at <= to);
}

/** Whether `next` is part of the same broadcast as `row`, or the state of another node. */
function sharesRow(row: Row, next: Row, recording: Recording): boolean {
  if (row.at !== next.at || row.kind !== next.kind || row.kind === "arrival") return false;
  if (row.kind === "note") return [...row.notes, ...next.notes].every(isState);
  const flight = next.flights[0]!;
  return row.flights.every(
    (other) =>
      other.from === flight.from &&
      other.to !== flight.to &&
      labelOf(other, recording) === labelOf(flight, recording),
  );
}

/** Whether a row and the last rows above it show nothing but the states of different nodes. */
function fitsBeside(row: Row, above: Row[]): boolean {
  const top = above.at(-1)!.y + STAGGER - HEIGHTS.note;
  const near = [...above.filter(({ y }) => y > top), row];
  const notes = near.flatMap((other) => other.notes);
  const nodes = new Set(notes.map((note) => note.node));
  return (
    near.every(({ kind }) => kind === "note") && notes.every(isState) && nodes.size === notes.length
  );
}

export function rowsOf(recording: Recording, excerpt: Excerpt): Row[] {
  const events: Row[] = [];
  // Sorting is stable, so a note precedes the messages that it causes.
  for (const note of notesOf(recording, excerpt)) {
    events.push({ at: note.at, y: 0, kind: "note", flights: [], notes: [note] });
  }
  for (const flight of excerpt.flights) {
    // Of a retransmission, only the arrival was observed.
    const sent = flight.fate === "resent" ? flight.end : flight.start;
    events.push({ at: sent, y: 0, kind: "send", flights: [flight], notes: [] });
    if (isDelivered(flight) && flight.end <= excerpt.to) {
      events.push({ at: flight.end, y: 0, kind: "arrival", flights: [flight], notes: [] });
    }
  }

  const rows: Row[] = [];
  for (const row of events.sort((a, b) => a.at - b.at)) {
    const previous = rows.at(-1);
    if (previous && sharesRow(previous, row, recording)) {
      previous.flights.push(...row.flights);
      previous.notes.push(...row.notes);
      continue;
    }
    row.y = (previous?.y ?? 0) + HEIGHTS[row.kind];
    if (previous && row.at - previous.at >= PAUSE_MIN) {
      row.pause = { length: row.at - previous.at, y: previous.y + PAUSE_HEIGHT - 4 };
      row.y += PAUSE_HEIGHT;
    } else if (previous && fitsBeside(row, rows)) {
      row.y = previous.y + STAGGER;
    }
    rows.push(row);
  }
  return rows;
}
