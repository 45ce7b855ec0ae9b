// Reads what happened in a run. Times are in µs. After `decodeReport`, a `Column` has pairs of a
// sample and the value from there on.

import type { Bar, Column, Events, Report, Track } from "./report-types";

export type * from "./report-types";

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

/** The node, step, client or invariant that an event is about. */
export function name(events: Events, event: number): string {
  return events.names[events.who[event]!]!;
}

/** The causes that the simulator gives, oldest first: a diagnosis, or else the direct causes. */
export function causesOf({ story: { events }, chains }: Report, event: number): number[] {
  const isEffect = (event: number) => "~x".includes(events.kinds[event]!);
  const chain = isEffect(event) && chains.find((chain) => chain.includes(event));
  if (chain) return chain.filter((cause) => !isEffect(cause));
  return events.causes[event]!.map((distance) => event - distance).sort((a, b) => a - b);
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
