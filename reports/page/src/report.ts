// What happened in a run, as `reports/report/src/story.rs` and `reports/render/src/html/lanes.rs` write it. Times
// are in µs.

/** A value that changes at certain times. */
export interface Track<T> {
  at: number[];
  is: T[];
}

/** A number at each sample: pairs of a sample and the value from there on. */
export type Column = number[];

export interface Server {
  name: string;
  id: number;
  host: number;
  state: Track<string>;
  epoch: Track<number>;
  is_voter: Track<boolean>;
  zxid: Column;
  log_end: Column;
  committed: Column;
}

export interface Ensemble {
  /** A migration has both kinds. */
  is_kraft: boolean;
  servers: number[];
  voters: number;
  state: Track<{ leader: number | null; up: number; voters: number; is_quorum: boolean }>;
}

export interface Broker {
  name: string;
  id: number;
  host: number;
  state: Track<string>;
  registered: Track<boolean>;
  connected: Track<boolean>;
  controller_epoch: Track<number | null>;
}

export interface PartitionState {
  leader: number;
  epoch: number;
  isr: number[];
  elr?: number[];
}

export interface Replica {
  broker: number;
  /** Whether it leads, and in which epoch. */
  role: Track<[boolean, number] | null>;
  exists: Track<boolean>;
  /** The leader epochs in its log, each with its first offset. */
  epochs: Track<[number, number][]>;
  log_end: Column;
  high_watermark: Column;
  acknowledged: Column;
  truncations: { at: number; from: number; to: number }[];
}

export interface Partition {
  name: string;
  /** Whether its topic is one of Kafka's own. These come last. */
  is_internal: boolean;
  min_insync_replicas: number;
  state: Track<PartitionState | null>;
  served_by: Track<number | null>;
  replicas: Replica[];
  markers: { offset: number; broker: number; is_commit: boolean }[];
  losses: { at: number; from: number; to: number; records: number; allowed_by: string | null }[];
}

export interface Client {
  operation: string;
  name: string;
  start: number;
  host: number;
  topic: string | null;
  /** To which broker a producer sends the records of each partition. */
  sends: { partition: string; to: Track<number> }[];
  done: Column;
  duplicated: Column;
  state: Track<string>;
  assigned: Track<number[]>;
}

export interface Step {
  id: string;
  action: string;
  kind: string;
  fills_disk: boolean;
  nodes: string[];
  at: number;
  until: number;
}

export interface Events {
  at: number[];
  /** `!` a step, `.` an event, `*` a decisive one, `~` an interruption, `x` a failure. */
  kinds: string;
  who: number[];
  names: string[];
  texts: string[];
  rule: number[];
  rules: string[];
  /** An index into `names`, or -1 for an event that is about no partition. */
  partition: number[];
  /** How many places before each event its causes are. */
  causes: number[][];
}

export type Purpose =
  | "votes"
  | "quorum"
  | "heartbeats"
  | "idle"
  | "control"
  | "writes"
  | "replication"
  | "reads"
  | "groups"
  | "transactions"
  | "other";

export interface MessageType {
  kind: string;
  purpose: Purpose;
  name: string;
  is_answer: boolean;
  error: string | null;
}

export interface Countdown {
  kind: "election" | "leader" | "majority" | "session" | "lag";
  owner: number;
  subject: number;
  from: number;
  deadline: number;
  until: number;
}

export interface Tally {
  candidate: number;
  votes: number;
  is_pre_vote: boolean;
}

/** As `reports/report/src/traffic.rs` writes it. */
export interface Traffic {
  from: number;
  until: number;
  spacing: number;
  nodes: string[];
  types: MessageType[];
  messages: [
    from: number,
    to: number,
    sent: number,
    flight: number | null,
    meetsCut: 0 | 1,
    type: number,
    number: number | null,
  ][];
  countdowns: Countdown[];
  tallies: [node: number, at: number, tally: Tally | null][];
}

export interface Story {
  end: number;
  is_kraft: boolean;
  servers: Server[];
  ensembles: Ensemble[];
  brokers: Broker[];
  controller: Track<number | null>;
  partitions: Partition[];
  clients: Client[];
  steps: Step[];
  cuts: { from: number; to: number; at: number; until: number }[];
  samples: number[];
  events: Events;
  zones: [name: string, nodes: string[]][];
  traffic: Traffic | null;
}

export interface Bar {
  from: number;
  to: number;
  look: string;
  text: string;
  values?: string[];
  broker?: number;
  height?: number;
}

export interface Lane {
  group: string;
  name: string;
  bars: Bar[];
  minimum?: number;
  /** For the lane of one client. */
  operation?: string;
  /** Whether the lane of its group stands for it. */
  is_folded?: boolean;
}

export interface Report {
  story: Story;
  lanes: Lane[];
  headline: string;
  /** The events from the cause of each interruption and failure to its end, if known. */
  chains: number[][];
}

/** Adds up times and columns, which are differences in JSON. */
export function decodeReport(report: Report): Report {
  const { story } = report;
  addUp(story.samples, 1);
  addUp(story.events.at, 1);
  const open: unknown[] = [
    story.servers,
    story.ensembles,
    story.brokers,
    story.controller,
    story.partitions,
    story.clients,
  ];
  while (open.length > 0) {
    const next = open.pop();
    if (Array.isArray(next)) open.push(...next);
    else if (next !== null && typeof next === "object") {
      for (const [name, value] of Object.entries(next)) {
        if (name === "at" && Array.isArray(value)) addUp(value, 1);
        else if (COLUMNS.has(name)) addUp(value as Column, 2);
        else if (typeof value === "object" && name !== "is") open.push(value);
      }
    }
  }
  return report;
}

const COLUMNS = new Set([
  "zxid",
  "committed",
  "done",
  "duplicated",
  "log_end",
  "high_watermark",
  "acknowledged",
]);

function addUp(numbers: number[], step: number): void {
  for (let index = step; index < numbers.length; index++) {
    numbers[index]! += numbers[index - step]!;
  }
}

/** The index of the last of these times that is not later; -1 if all are. */
export function lastBefore(times: number[], time: number): number {
  let [low, high] = [0, times.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (times[middle]! <= time) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

export function valueAt<T>(track: Track<T>, time: number): T | undefined {
  return track.is[lastBefore(track.at, time)];
}

export function columnAt(column: Column, sample: number): number {
  let [low, high] = [0, column.length / 2];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (column[2 * middle]! <= sample) low = middle + 1;
    else high = middle;
  }
  return low === 0 ? 0 : column[2 * low - 1]!;
}

/** Since when a client is interrupted. */
export function stoppedSince(report: Report, operation: string, time: number): number | undefined {
  const lane = report.lanes.find((one) => one.operation === operation);
  const isOpen = (from: number, to: number) =>
    from <= time && (time < to || to === report.story.end);
  return lane?.bars.find((bar) => isInterruption(bar) && isOpen(bar.from, bar.to))?.from;
}

export function isInterruption(bar: Bar): boolean {
  return bar.look === "stopped" || bar.look === "unexpected";
}

/** The class with the colour of the broker with this index. `style.css` has twelve. */
export function brokerColour(index: number): string {
  return `broker-${index % 12}`;
}

/** `25.000 s`, rounded down as in all reports. */
export function seconds(micros: number, decimals = 3): string {
  const unit = 10 ** (6 - decimals);
  return `${((Math.floor(micros / unit) * unit) / 1e6).toFixed(decimals)} s`;
}

const NUMBERS = new Intl.NumberFormat("en-GB");

/** `12,345` */
export function grouped(value: number): string {
  return NUMBERS.format(value);
}
