// Accessors for the recording of a run. Times are in µs. After `decodeReport`, a `Column` is a flat
// list of pairs: a sample index and the value from that sample onwards.

import type {
  Bar,
  Column,
  Events,
  Incident,
  Metrics,
  Report,
  Track,
  VoterSubset,
} from "../generated/report-types";

export type * from "../generated/report-types";

/** Decodes the times and columns in place. They are delta-encoded in the JSON. */
export function decodeReport(report: Report): Report {
  const { recording } = report;
  addUp(recording.samples, 1);
  addUp(recording.events.at, 1);
  addUp(recording.lost, 2);
  const open: unknown[] = [
    recording.servers,
    recording.ensembles,
    recording.brokers,
    recording.controller,
    recording.partitions,
    recording.clients,
    recording.guests,
    recording.znodes,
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
  "lost",
  "came_back",
]);

function addUp(numbers: number[], step: number): void {
  for (let index = step; index < numbers.length; index++) {
    numbers[index]! += numbers[index - step]!;
  }
}

/** The index of the last entry in `times` that is at or before `time`, or -1 if there is none. */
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

/** The last scrape at or before `time`, or else the first one. */
export function scrapeAt({ from, interval, scrapes }: Metrics, time: number): number {
  return Math.max(0, Math.min(Math.floor((time - from) / interval), scrapes - 1));
}

/** The node, step, client or invariant that an event is about. */
export function name(events: Events, event: number): string {
  return events.names[events.who[event]!]!;
}

const CAUSES_MAX = 10;

/**
 * The causes of an event, oldest first: the diagnosed causal chain if there is one, otherwise the
 * direct causes. For an outage or a violation, their own causes follow, back to the fault.
 */
export function causesOf({ recording: { events }, chains }: Report, event: number): number[] {
  const isEffect = (event: number) => "~x".includes(events.kinds[event]!);
  const chain = isEffect(event) && chains.find((chain) => chain.includes(event));
  if (chain) return chain.filter((cause) => !isEffect(cause));
  const direct = (event: number) => events.causes[event]!.map((distance) => event - distance);
  const fault = direct(event).find((cause) => events.kinds[cause] === "!");
  if (!isEffect(event) || fault === undefined) return direct(event).sort((a, b) => a - b);
  // A set also iterates over the elements that are added meanwhile.
  const found = new Set(direct(event).filter((cause) => cause >= fault));
  for (const cause of found) {
    for (const earlier of direct(cause)) {
      if (earlier > fault && found.size < CAUSES_MAX) found.add(earlier);
    }
  }
  return [...found].sort((a, b) => a - b);
}

/** The incidents that last at `time`, the most harmful first. */
export function incidentsAt({ incidents }: Report, time: number): Incident[] {
  return incidents.filter(({ from, to }) => from <= time && time < (to ?? Infinity));
}

/** The start of the client's outage that is ongoing at `time`, if any. */
export function stoppedSince(report: Report, client: string, time: number): number | undefined {
  return incidentsAt(report, time).find(
    ({ kind, waiter }) => kind === "outage" && waiter?.[0] === "node" && waiter[1] === client,
  )?.from;
}

export function isMajority({ members, voters }: VoterSubset): boolean {
  return 2 * members.length > voters.length;
}

export function isOutage(bar: Bar): boolean {
  return bar.look === "stopped" || bar.look === "unexpected";
}

/** The CSS class for the colour of the broker at `index`. `style.css` defines twelve colours. */
export function brokerColour(index: number): string {
  return `broker-${index % 12}`;
}

/** Formats a time as `25.000 s`, rounded down as in all reports. */
export function seconds(micros: number, decimals = 3): string {
  const unit = 10 ** (6 - decimals);
  return `${((Math.floor(micros / unit) * unit) / 1e6).toFixed(decimals)} s`;
}

const NUMBERS = new Intl.NumberFormat("en-GB");

/** Formats a number with thousands separators: `12,345`. */
export function grouped(value: number): string {
  return NUMBERS.format(value);
}
