// The replica logs of one partition, with one strip per replica, coloured by leader epoch. Only the
// tail is drawn, starting from the last offset on which all replicas agree.

import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";

import { t } from "./language";
import { textWidth, useWidth } from "./measure";
import { brokerColour, columnAt, grouped, lastBefore, seconds, valueAt } from "./report";
import type { Partition, Report, Recording } from "./report";
import { isInSelection, selectedNode, selectedPartition } from "./selection";
import { cursor } from "./state";

const ROW = 58;
const STRIP = 22;
/** The minimum number of records across the full width. */
const RECORDS_MIN = 40;

/** The state of a replica at the cursor. */
export interface Strip {
  name: string;
  role: string;
  isDown: boolean;
  end: number;
  committed: number;
  acknowledged: number;
  /** Ranges of offsets with their leader epochs. */
  epochs: { epoch: number; from: number; to: number; broker: number }[];
  truncated: { from: number; to: number }[];
}

export function Logs({ report: { recording } }: { report: Report }) {
  return recording.partitions.length > 0 ? <PartitionLogs recording={recording} /> : null;
}

function PartitionLogs({ recording }: { recording: Recording }) {
  const chosen = useSignal("");
  const partitions = useMemo(() => {
    const isListed = ({ name }: Partition) => isInSelection([selectedPartition, name], recording);
    const listed = recording.partitions.filter(isListed);
    return listed.length > 0 ? listed : recording.partitions;
  }, [recording, selectedNode.value, selectedPartition.value]);
  const usual = useMemo(() => partitions[mostEventful(partitions)]!, [partitions]);
  const [element, width] = useWidth<HTMLDivElement>();
  const partition = partitions.find(({ name }) => name === chosen.value) ?? usual;
  return (
    <section class="logs">
      <h3>
        {t("logs-title", { partition: partition.name, time: seconds(cursor.value) })}{" "}
        {partitions.length > 1 && (
          <select
            aria-label={t("cluster-partition")}
            value={partition.name}
            onChange={(event) => (chosen.value = event.currentTarget.value)}
          >
            {partitions.map((partition) => (
              <option>{partition.name}</option>
            ))}
          </select>
        )}
      </h3>
      <div ref={element}>
        {width.value > 0 && (
          <Picture recording={recording} partition={partition} width={width.value} />
        )}
      </div>
      <p class="legend">
        <span>
          <i class="key committed" />
          {t("cluster-committed")}
        </span>
        <span>
          <i class="key pending" />
          {t("logs-uncommitted")}
        </span>
        <span>
          <i class="key acknowledged" />
          {t("cluster-acknowledged-producers")}
        </span>
        {partition.replicas.some((replica) => replica.truncations.length > 0) && (
          <span>
            <i class="key truncated" />
            {t("cluster-truncated")}
          </span>
        )}
        {partition.losses.length > 0 && (
          <span>
            <i class="key lost" />
            {t("cluster-acknowledged-and-lost")}
          </span>
        )}
      </p>
    </section>
  );
}

/**
 * Picks the partition to show by default. In order of priority, it prefers a partition that lost
 * records, belongs to a user topic, is not empty, is still unavailable at the end, or has the most
 * elections and ISR changes.
 */
function mostEventful(partitions: Partition[]): number {
  const hasRecords = (partition: Partition) =>
    partition.replicas.some((replica) => (replica.log_end.at(-1) ?? 0) > 0);
  const staysBroken = ({ state, served_by, min_insync_replicas }: Partition) =>
    served_by.is.at(-1) == null || (state.is.at(-1)?.isr.length ?? 0) < min_insync_replicas;
  const weight = (partition: Partition) =>
    1e8 * partition.losses.length +
    (partition.is_internal ? 0 : 1e7) +
    (hasRecords(partition) ? 1e6 : 0) +
    (staysBroken(partition) ? 1e5 : 0) +
    partition.state.at.length;
  return partitions.reduce(
    (best, partition, index) => (weight(partition) > weight(partitions[best]!) ? index : best),
    0,
  );
}

export function stripsAt(recording: Recording, partition: Partition, time: number): Strip[] {
  const sample = lastBefore(recording.samples, time);
  const leaderOf = (epoch: number) => {
    const id = partition.state.is.find((state) => state?.epoch === epoch)?.leader;
    return recording.brokers.findIndex((broker) => broker.id === id);
  };
  const truth = valueAt(partition.state, time);
  const strips = partition.replicas.map((replica) => {
    const broker = recording.brokers[replica.broker]!;
    const end = columnAt(replica.log_end, sample);
    const epochs = valueAt(replica.epochs, time) ?? [];
    const isDown = (valueAt(broker.state, time) ?? "down") === "down";
    const isLeader = truth?.leader === broker.id;
    const isInSync = truth?.isr.includes(broker.id) ?? false;
    return {
      name: broker.name,
      role: t(
        isDown
          ? "state-down"
          : isLeader
            ? "cluster-leader"
            : isInSync
              ? "cluster-in-sync"
              : "cluster-not-in-sync",
      ),
      isDown,
      end,
      committed: Math.min(columnAt(replica.high_watermark, sample), end),
      acknowledged: Math.min(columnAt(replica.acknowledged, sample), end),
      epochs: epochs
        .map(([epoch, from], index) => {
          const to = Math.min(epochs[index + 1]?.[1] ?? end, end);
          return { epoch, from, to, broker: leaderOf(epoch) };
        })
        .filter(({ from, to }) => from < to),
      truncated: replica.truncations.filter((truncation) => truncation.at <= time),
    };
  });
  return strips.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

interface Loss {
  from: number;
  to: number;
  records: number;
  /** The epoch of the leader that is missing the records. */
  epoch: number;
}

/**
 * The offset ranges lost up to `time`. A stale leader may keep losing records up to its log end
 * offset.
 */
function lossesAt(partition: Partition, time: number, end: number): Loss[] {
  const losses: Loss[] = [];
  for (const { at, from, to, records } of partition.losses) {
    if (at > time || from >= end) continue;
    const epoch = valueAt(partition.state, at)?.epoch ?? 0;
    const loss = { from, to: Math.min(to, end), records: Math.min(records, end - from), epoch };
    const same = losses.find((existing) => existing.from < loss.to && loss.from < existing.to);
    if (!same) losses.push(loss);
    else {
      [same.from, same.to] = [Math.min(same.from, loss.from), Math.max(same.to, loss.to)];
      same.records = Math.max(same.records, loss.records);
    }
  }
  return losses;
}

function Picture({
  recording,
  partition,
  width,
}: {
  recording: Recording;
  partition: Partition;
  width: number;
}) {
  const time = cursor.value;
  const strips = stripsAt(recording, partition, time);
  const losses = lossesAt(partition, time, Math.max(...strips.map((strip) => strip.end)));
  const removed = [...strips.flatMap((strip) => strip.truncated), ...losses];
  const highest = Math.max(
    1,
    ...strips.map((strip) => strip.end),
    ...removed.map((range) => range.to),
  );
  const agreed = Math.min(
    ...strips.flatMap((strip) => [strip.end, strip.committed || strip.end]),
    ...removed.map((range) => range.from),
  );
  // The scale changes in discrete steps, so that it is stable most of the time.
  const shown = Math.max(RECORDS_MIN, highest - agreed);
  const unit = 10 ** Math.floor(Math.log10(shown)) / 2;
  const last = Math.ceil(highest / unit) * unit;
  const first = Math.max(0, Math.floor((last - shown * 1.25) / unit) * unit);
  const x = (offset: number) => (width * Math.max(offset - first, 0)) / (last - first);
  return (
    <svg
      class="strips"
      width={width}
      height={strips.length * ROW + 18}
      role="img"
      aria-label={strips.map(describe).join("; ")}
    >
      {strips.map((strip, index) => (
        <Row {...{ strip, losses, x, width, first }} y={index * ROW} />
      ))}
      <text class="tick" x={0} y={strips.length * ROW + 12}>
        {t("logs-from-offset", { offset: grouped(first) })}
      </text>
      <text class="tick" x={width} y={strips.length * ROW + 12} text-anchor="end">
        {grouped(last)}
      </text>
    </svg>
  );
}

function describe(strip: Strip): string {
  return `${strip.name}, ${strip.role}: ${summary(strip)}`;
}

function summary({ committed, end }: Strip): string {
  return t("logs-committed-of", { committed: grouped(committed), total: grouped(end) });
}

interface RowProps {
  strip: Strip;
  losses: Loss[];
  x: (offset: number) => number;
  width: number;
  first: number;
  y: number;
}

function Row({ strip, losses, x, width, first, y }: RowProps) {
  const top = y + 20;
  const box = (from: number, to: number) => ({
    x: x(from),
    width: Math.max(x(to) - x(from), 2),
    y: top,
    height: STRIP,
  });
  return (
    <g class={strip.isDown ? "is-down" : ""}>
      <text class="title" x={0} y={y + 13}>
        {strip.name}
      </text>
      <text x={textWidth(strip.name) * 1.25 + 8} y={y + 13}>
        {strip.role}
      </text>
      <text class="count" x={width} y={y + 13} text-anchor="end">
        {summary(strip)}
      </text>
      <rect class="empty" x={0} y={top} width={width} height={STRIP} />
      {strip.epochs
        .filter(({ to }) => to > first)
        .map(({ epoch, from, to, broker }) => {
          const label = t("cluster-epoch", { epoch });
          const place = box(from, to);
          const text = textWidth(label) + 10 < place.width ? label : String(epoch);
          return (
            <>
              <rect class={`epoch ${brokerColour(Math.max(broker, 0))}`} {...place} />
              {textWidth(text) + 8 < place.width && (
                <text class="epoch-text" x={place.x + 6} y={top + 15}>
                  {text}
                </text>
              )}
            </>
          );
        })}
      {strip.end > strip.committed && strip.end > first && (
        <rect class="pending" {...box(strip.committed, strip.end)} />
      )}
      {strip.truncated
        .filter(({ to }) => to > strip.end)
        .map(({ from, to }) => (
          <rect class="truncated" {...box(Math.max(from, strip.end), to)} />
        ))}
      {strip.acknowledged > first && (
        <rect
          class="acknowledged"
          x={0}
          y={top + STRIP + 2}
          width={x(strip.acknowledged)}
          height={3}
        />
      )}
      {losses.map(({ from, to, records, epoch }) => {
        const there = strip.epochs.find((range) => range.from <= from && from < range.to);
        // Newer records may have since been written at the same offsets.
        if (there && there.epoch >= epoch) return null;
        // A replica that has fallen behind has only the first of the lost records.
        const end = there ? Math.min(to, strip.end) : to;
        const place = box(from, end);
        const count = grouped(Math.min(records, end - from));
        const label = `✕ ${t(there ? "logs-lost" : "logs-missing", { count })}`;
        return (
          <>
            <rect class={there ? "lost" : "missing"} {...place} />
            {textWidth(label) + 6 < place.width && (
              <text
                class={there ? "lost-text" : "missing-text"}
                x={place.x + place.width / 2}
                y={top + 15}
                text-anchor="middle"
              >
                {label}
              </text>
            )}
          </>
        );
      })}
    </g>
  );
}
