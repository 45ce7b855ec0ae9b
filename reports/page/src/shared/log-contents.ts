// What each copy of a replicated log contains at a given time. A branch and an index identify an
// entry: see `reports/report/src/log_contents.rs`.

import { columnAt, isMajority, lastBefore, valueAt } from "./report";
import type { Column, Ensemble, LogSpan, Partition, Recording, Replica } from "./report";
import type { Server, ServerState, SpanValue, Track } from "./report";

/** The entries `from..to` of a branch. Unobserved entries have no branch and no epoch. */
export interface Span {
  from: number;
  to: number;
  branch: number | null;
  epoch: number | null;
}

const LEADING: ServerState[] = ["leading", "standalone"];

function toSpans(log: LogSpan[] = []): Span[] {
  return log.map(([from, to, branch, epoch]) => ({ from, to, branch, epoch }));
}

export function spanAt(spans: Span[], index: number): Span | undefined {
  return spans.find(({ from, to }) => from <= index && index < to);
}

/** The item that contains the entry at `index` of `branch`. */
export function findEntry<T extends Span | SpanValue>(
  items: T[],
  branch: number | null,
  index: number,
): T | undefined {
  return items.find((item) => item.branch === branch && item.from <= index && index < item.to);
}

export function countOf(spans: Span[]): number {
  return spans.reduce((sum, { from, to }) => sum + to - from, 0);
}

export function clip(spans: Span[], from: number, to: number): Span[] {
  return spans
    .map((span) => ({ ...span, from: Math.max(span.from, from), to: Math.min(span.to, to) }))
    .filter((span) => span.from < span.to);
}

export function union(spans: Span[]): Span[] {
  const merged: Span[] = [];
  for (const span of spans.toSorted((a, b) => a.from - b.from)) {
    const last = merged.findLast(({ branch }) => branch === span.branch);
    if (last && span.from <= last.to) last.to = Math.max(last.to, span.to);
    else merged.push({ ...span });
  }
  return merged;
}

export function intersection(spans: Span[], others: Span[]): Span[] {
  return others.flatMap(({ from, to, branch }) =>
    clip(spans, from, to).filter((span) => span.branch === branch),
  );
}

/** The entries of `spans` that `log` certainly lacks. */
function missingFrom(log: Span[], spans: Span[]): Span[] {
  let missing = spans.filter(({ branch }) => branch !== null);
  for (const { from, to, branch } of log) {
    missing = missing.flatMap((span) => {
      if (branch !== null && branch !== span.branch) return [span];
      return [...clip([span], 0, from), ...clip([span], to, Infinity)];
    });
  }
  return missing;
}

export function sampledAt(recording: Recording, column: Column, time: number): number {
  return columnAt(column, lastBefore(recording.samples, time));
}

export function entriesAt(recording: Recording, node: Server | Replica, time: number): Span[] {
  return clip(toSpans(valueAt(node.log, time)), 0, sampledAt(recording, node.log_end, time));
}

/** The entries that a node had at some time after `since`, and no longer has. */
export function removedSince(
  recording: Recording,
  node: Server | Replica,
  since: number,
  time: number,
): Span[] {
  const { at, is } = node.log;
  const removed: Span[] = [];
  for (let change = lastBefore(at, time); change > 0 && at[change]! >= since; change--) {
    const before = toSpans(is[change - 1]);
    // The log may be longer than its last sample, which must not look like a truncation.
    const isSampled = recording.samples[lastBefore(recording.samples, at[change]!)] === at[change];
    const after = isSampled ? entriesAt(recording, node, at[change]!) : toSpans(is[change]);
    removed.push(...missingFrom(after, before));
  }
  return missingFrom(entriesAt(recording, node, time), union(removed));
}

/** The last moment, up to `time`, of each period in which a track has a matching value. */
function periodEnds<T>(track: Track<T>, time: number, matches: (value: T) => boolean): number[] {
  return track.at.flatMap((from, index) => {
    if (from > time || !matches(track.is[index]!)) return [];
    return [Math.min(time, (track.at[index + 1] ?? Infinity) - 1)];
  });
}

/**
 * The entries that a server has known to be committed while it had one of `states`. In other
 * states, ZooKeeper also applies uncommitted entries.
 */
export function committedOn(
  recording: Recording,
  server: Server,
  time: number,
  states: ServerState[] = [...LEADING, "following"],
): Span[] {
  const ends = periodEnds(server.state, time, (state) => states.includes(state));
  const committed = ends.flatMap((end) => {
    let count = sampledAt(recording, server.committed, end);
    // A fault is always sampled, unlike the moment before it.
    if (valueAt(server.state, end + 1) === "down") {
      count = Math.max(count, sampledAt(recording, server.committed, end + 1));
    }
    return clip(toSpans(valueAt(server.log, end)), 0, count);
  });
  return union(committed);
}

/**
 * The committed entries that the latest leader with a quorum lacks. In a split brain, an entry is
 * not lost while one of the leaders has it.
 */
export function lostEntries(recording: Recording, ensemble: Ensemble, time: number): Span[] {
  const times = periodEnds(ensemble.state, time, ({ leader }) => leader !== null);
  // An injected bug lets a leader take over without a true quorum.
  for (const { at, leader, subset } of recording.majorities) {
    if (at <= time && ensemble.servers.includes(leader) && !isMajority(subset)) times.push(at);
  }
  if (times.length === 0) return [];
  const ledAt = Math.max(...times);
  const servers = ensemble.servers.map((index) => recording.servers[index]!);
  const leaders = servers.filter(({ state }) => LEADING.includes(valueAt(state, ledAt) ?? "down"));
  if (leaders.length === 0) return [];
  const kept = leaders.flatMap(({ log }) => toSpans(valueAt(log, ledAt)));
  const committed = servers.flatMap((server) => committedOn(recording, server, ledAt, LEADING));
  return missingFrom(kept, union(committed));
}

/** The acknowledged records that are lost at `time`, and have not come back. */
export function lostRecords({ missing }: Partition, time: number): Span[] {
  return toSpans(valueAt(missing, time));
}

/** The index of the broker that led in `epoch`, if it is known. */
export function leaderOf(recording: Recording, partition: Partition, epoch: number | null) {
  const id = partition.state.is.find((state) => state?.epoch === epoch)?.leader;
  const index = recording.brokers.findIndex((broker) => broker.id === id);
  return index < 0 ? undefined : index;
}
