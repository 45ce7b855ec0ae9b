// The entries of a replicated log at the cursor, with a row for each node and a column for each
// index.

import { useMemo } from "preact/hooks";

import { t } from "../shared/language";
import {
  clip,
  committedOn,
  countOf,
  entriesAt,
  findEntry,
  intersection,
  leaderOf,
  lostEntries,
  lostRecords,
  removedSince,
  sampledAt,
  spanAt,
  union,
  type Span,
} from "../shared/log-contents";
import { textWidth, useWidth } from "../shared/measure";
import { scene } from "../shared/playback";
import { brokerColour, grouped, valueAt } from "../shared/report";
import type {
  Ensemble,
  Partition,
  Recording,
  Replica,
  Report,
  Server,
  SpanValue,
} from "../shared/report";
import { markOf, shownPartitions } from "../shared/scene/nodes";
import { cursor } from "../shared/state";

/** Removed entries stay visible for this long (in µs), or until the end of a lesson's step. */
const REMOVED_VISIBLE = 10e6;
/** Widths in pixels. A gap stands for omitted columns. */
const [NAME_WIDTH, GAP_WIDTH, CELL_WIDTH_MIN, CELL_WIDTH_MAX] = [88, 16, 58, 136];
/** Values are abbreviated to make room for this many columns. */
const COLUMNS_MIN = 3;

type Mark = "committed" | "uncommitted" | "acknowledged" | "removed" | "lost" | "different";

interface Row {
  name: string;
  role: string;
  isDown: boolean;
  /** A broker that is starting may not have loaded its log yet. */
  isStarting?: boolean;
  entries: Span[];
  committed: Span[];
  removed: Span[];
  /** The offset up to which this broker has acknowledged records. */
  acknowledged: number;
}

interface Log {
  name: string;
  /** Kafka counts offsets from 0. ZooKeeper's entries are numbered from 1, as in a zxid. */
  unit: "offset" | "index";
  rows: Row[];
  lost: Span[];
  /** The number of entries lost so far, and how many of them are no longer in `lost`. */
  lostCount: number;
  cameBack?: number;
  values: SpanValue[];
  /** The label of each node id in the cluster diagram. */
  voterLabels?: Map<number, string>;
  colourOf: (span: Span) => number | undefined;
}

interface LogTablesProps {
  report: Report;
  of?: "quorum" | "partitions";
  partitions?: Partition[];
}

export function LogTables({ report: { recording }, of, partitions }: LogTablesProps) {
  const [element, width] = useWidth<HTMLDivElement>();
  const logs: Log[] = [];
  if (of !== "quorum") {
    const shown = partitions ?? shownPartitions(recording);
    logs.push(...shown.map((partition) => partitionLog(recording, partition, cursor.value)));
  }
  if (of !== "partitions") {
    logs.push(...recording.ensembles.map((quorum) => quorumLog(recording, quorum, cursor.value)));
  }
  const observed = logs.filter(({ rows }) => rows.length > 0 && hasLogs(recording));
  return (
    <div class="log-tables" ref={element}>
      {width.value > 0 && observed.map((log) => <Table log={log} width={width.value} />)}
      {observed.length > 0 && <Legend logs={observed} />}
    </div>
  );
}

function removedFrom(recording: Recording, node: Server | Replica, lost: Span[], time: number) {
  const since = Math.min(time - REMOVED_VISIBLE, scene.value?.from ?? Infinity);
  const recent = removedSince(recording, node, since, time);
  if (lost.length === 0) return recent;
  return union([...recent, ...intersection(removedSince(recording, node, 0, time), lost)]);
}

/** Real Kafka on the wall clock does not report what its logs contain. */
export function hasLogs({ servers }: Recording): boolean {
  return servers.some(({ log }) => log.at.length > 0);
}

function quorumLog(recording: Recording, ensemble: Ensemble, time: number): Log {
  const lost = lostEntries(recording, ensemble, time);
  const servers = ensemble.servers.map((index) => recording.servers[index]!);
  const rows = servers.map((server) => {
    const state = valueAt(server.state, time) ?? "down";
    const isObserver = state === "following" && valueAt(server.is_voter, time) === false;
    return {
      name: server.name,
      role: t(isObserver ? "picture-observer" : `state-${state}`),
      isDown: state === "down",
      entries: entriesAt(recording, server, time),
      committed: committedOn(recording, server, time),
      removed: removedFrom(recording, server, lost, time),
      acknowledged: 0,
    };
  });
  return {
    name: t(ensemble.is_kraft ? "logs-metadata" : "logs-zookeeper"),
    unit: ensemble.is_kraft ? "offset" : "index",
    rows,
    lost,
    lostCount: countOf(lost),
    values: ensemble.values,
    voterLabels: new Map(servers.map(({ id, name }) => [id, markOf(name)])),
    colourOf: ({ branch }) => branch ?? undefined,
  };
}

function partitionLog(recording: Recording, partition: Partition, time: number): Log {
  const lost = lostRecords(partition, time);
  const replicas = partition.replicas.filter(({ exists }) => valueAt(exists, time));
  const rows = replicas
    .sort((a, b) => a.broker - b.broker)
    .map((replica) => {
      const broker = recording.brokers[replica.broker]!;
      const entries = entriesAt(recording, replica, time);
      return {
        name: broker.name,
        role: roleOf(recording, partition, replica, time),
        isDown: valueAt(broker.state, time) === "down",
        isStarting: valueAt(broker.state, time) === "starting",
        entries,
        committed: clip(entries, 0, sampledAt(recording, replica.high_watermark, time)),
        removed: removedFrom(recording, replica, lost, time),
        acknowledged: sampledAt(recording, replica.acknowledged, time),
      };
    });
  return {
    name: partition.name,
    unit: "offset",
    rows,
    lost,
    lostCount: sampledAt(recording, partition.lost, time),
    cameBack: sampledAt(recording, partition.came_back, time),
    values: partition.values,
    colourOf: ({ epoch }) => leaderOf(recording, partition, epoch),
  };
}

function roleOf(recording: Recording, partition: Partition, replica: Replica, time: number) {
  const broker = recording.brokers[replica.broker]!;
  const process = valueAt(broker.state, time) ?? "down";
  if (process === "down" || process === "paused" || process === "starting")
    return t(`state-${process}`);
  const state = valueAt(partition.state, time);
  if (valueAt(replica.role, time)?.[0]) {
    return t(state?.leader === broker.id ? "state-leading" : "logs-stale-leader");
  }
  return t(state?.isr.includes(broker.id) ? "picture-in-isr" : "picture-not-in-isr");
}

function endOf(spans: Span[]): number {
  return Math.max(0, ...spans.map(({ to }) => to));
}

function differsAt({ rows }: Log, index: number): boolean {
  return new Set(rows.flatMap(({ entries }) => spanAt(entries, index)?.branch ?? [])).size > 1;
}

/** The first index at which two nodes have different entries. */
function divergenceOf(log: Log): number | undefined {
  const starts = log.rows.flatMap(({ entries }) => entries.map(({ from }) => from));
  return starts.sort((a, b) => a - b).find((index) => differsAt(log, index));
}

interface TableColumn {
  index: number;
  /** Whether the column stands for all indexes up to the next column. */
  isGap: boolean;
}

function withGaps(indexes: number[]): TableColumn[] {
  const columns: TableColumn[] = [];
  let next = 0;
  for (const index of new Set(indexes.toSorted((a, b) => a - b))) {
    if (index > next) columns.push({ index: next, isGap: true });
    columns.push({ index, isGap: false });
    next = index + 1;
  }
  return columns;
}

/** Chooses as many columns as fit, beginning with the most informative ones. */
function columnsOf(log: Log, width: number, cellWidth: number): TableColumn[] {
  const count = Math.floor(width / cellWidth);
  const ends = log.rows.map(({ entries }) => endOf(entries) - 1).sort((a, b) => b - a);
  const removed = log.rows.map((row) => row.removed[0]?.from);
  const points = [divergenceOf(log), log.lost[0]?.from, ...removed].flatMap((index) => index ?? []);
  // Scroll in steps, so that an entry stays in its column most of the time.
  const step = Math.ceil(count / 5);
  const last = Math.max(count, Math.ceil((ends[0]! + 1) / step) * step) - 1;

  const limit = endOf(log.rows.flatMap((row) => [...row.entries, ...row.removed]));
  const wanted = [ends[0]!, ...points, ...ends, limit - 1, ...points.map((index) => index - 1)];
  // No-ops must not hide the last real change, nor later transactions the last aborted one.
  for (const kind of ["abort", "data"]) {
    const latest = log.values.findLast(
      ({ value, branch, from }) =>
        value.kind === kind && log.rows.some((row) => findEntry(row.entries, branch, from)),
    );
    if (latest) wanted.push(Math.min(latest.to, limit) - 1);
  }
  for (let distance = 0; distance < count; distance++) {
    wanted.push(...points.map((index) => index + distance).filter((index) => index < limit));
    wanted.push(last - distance);
  }

  const chosen: number[] = [];
  for (const index of new Set(wanted)) {
    const gaps = withGaps([...chosen, index]).length - chosen.length - 1;
    const fits = (chosen.length + 1) * cellWidth + gaps * GAP_WIDTH <= width;
    if (index >= 0 && fits) chosen.push(index);
  }
  return withGaps(chosen);
}

function textOf({ from, value }: SpanValue, index: number): string {
  return value.number === undefined ? value.text : `${value.text} #${value.number + index - from}`;
}

function cellWidthFor(values: SpanValue[]): number {
  if (values.some(({ value }) => value.detail ?? value.voters)) return CELL_WIDTH_MAX;
  const texts = values.map((value) => textOf(value, value.to - 1));
  const longest = texts.reduce((a, b) => (b.length > a.length ? b : a), "");
  return Math.min(Math.max(textWidth(longest) + 12, CELL_WIDTH_MIN), CELL_WIDTH_MAX);
}

function Table({ log, width }: { log: Log; width: number }) {
  const cellWidth = useMemo(() => cellWidthFor(log.values), [log.values]);
  const room = width - NAME_WIDTH;
  const columns = columnsOf(
    log,
    room,
    Math.min(cellWidth, Math.max(room / COLUMNS_MIN - GAP_WIDTH, CELL_WIDTH_MIN)),
  );
  return (
    <table class="log-table">
      <caption>
        {log.name}{" "}
        {log.lostCount > 0 && <b>✕ {t("logs-lost-count", { count: grouped(log.lostCount) })}</b>}
        {!!log.cameBack && <span>{t("logs-came-back", { count: grouped(log.cameBack) })}</span>}
        {log.rows.some((row) => row.isDown || row.isStarting) && (
          <span>{t("logs-about-down")}</span>
        )}
        {log.values.some(({ value }) => value.kind === "abort") && (
          <span>{t("logs-about-transactions")}</span>
        )}
      </caption>
      <thead>
        <tr>
          <th scope="col" style={{ width: `${NAME_WIDTH}px` }}>
            {t(`logs-${log.unit}`)}
          </th>
          {columns.map(({ index, isGap }) => {
            if (isGap) return <td style={{ width: `${GAP_WIDTH}px` }} />;
            const differs = differsAt(log, index);
            return (
              <th scope="col" class={differs ? "is-different" : ""}>
                {differs && "≠ "}
                {grouped(log.unit === "index" ? index + 1 : index)}
              </th>
            );
          })}
        </tr>
      </thead>
      {log.rows.map((row) => (
        <NodeRows key={row.name} log={log} row={row} columns={columns} />
      ))}
    </table>
  );
}

/** A node's row. Removed entries move to a second row once others have taken their place. */
function NodeRows({ log, row, columns }: { log: Log; row: Row; columns: TableColumn[] }) {
  const isOverwritten = row.removed.some(({ from }) => from < endOf(row.entries));
  const cells = (spans: Span[]) =>
    columns.map(({ index, isGap }) => {
      const span = spanAt(spans, index);
      if (isGap) return <td>{span && "…"}</td>;
      return (
        <td class={differsAt(log, index) ? "is-different" : ""}>
          {span ? (
            <Entry log={log} row={row} span={span} index={index} />
          ) : (
            <div class="no-entry" />
          )}
        </td>
      );
    });
  return (
    <tbody>
      <tr>
        <th scope="row">
          {row.name}{" "}
          <small>
            {row.isDown && "✕ "}
            {row.role}
          </small>
        </th>
        {cells(isOverwritten ? row.entries : [...row.entries, ...row.removed])}
      </tr>
      {isOverwritten && (
        <tr>
          <th scope="row">
            <small>↳ {t("logs-removed")}</small>
          </th>
          {cells(row.removed)}
        </tr>
      )}
    </tbody>
  );
}

function Entry({ log, row, span, index }: { log: Log; row: Row; span: Span; index: number }) {
  const marks: Mark[] = [];
  if (!row.entries.includes(span)) marks.push("removed");
  else if (findEntry(row.committed, span.branch, index)) marks.push("committed");
  else marks.push(index < row.acknowledged ? "acknowledged" : "uncommitted");
  if (findEntry(log.lost, span.branch, index)) marks.push("lost");

  const known = findEntry(log.values, span.branch, index);
  const text = known && textOf(known, index);
  const { kind = "data", voters } = known?.value ?? {};
  const detail =
    voters?.map((id) => log.voterLabels?.get(id) ?? id).join(",") ?? known?.value.detail;
  const epoch = span.epoch === null ? "" : t("cluster-epoch", { epoch: span.epoch });
  const label = [text, detail, epoch, ...marks.map((mark) => t(`logs-${mark}`))];
  const colour = log.colourOf(span);
  const classes = ["log-entry", `is-${kind}`, ...marks.map((mark) => `is-${mark}`)];
  if (colour !== undefined) classes.push(brokerColour(colour));
  return (
    <div class={classes.join(" ")} role="img" title={label.filter(Boolean).join(", ")}>
      <div>
        {/* A name such as `LeaderChange` may wrap between its words. */}
        <span>
          {text?.split(/(?<=[a-z])(?=[A-Z])/).map((word, at) => [at > 0 && <wbr />, word])}
        </span>{" "}
        {detail && <span>{detail}</span>}
      </div>
      <small>{epoch}</small>
    </div>
  );
}

function Legend({ logs }: { logs: Log[] }) {
  const rows = logs.flatMap((log) => log.rows);
  const marks: Mark[] = ["committed", "uncommitted"];
  if (rows.some((row) => Math.min(row.acknowledged, endOf(row.entries)) > endOf(row.committed)))
    marks.push("acknowledged");
  if (logs.some((log) => divergenceOf(log) !== undefined)) marks.push("different");
  if (rows.some(({ removed }) => removed.length > 0)) marks.push("removed");
  if (logs.some(({ lost }) => lost.length > 0)) marks.push("lost");
  return (
    <p class="legend">
      {marks.map((mark) => (
        <span>
          <i class={`log-entry is-${mark}`} aria-hidden="true">
            <span>{mark === "different" ? "≠" : "a"}</span>
          </i>
          {t(`logs-${mark}`)}
        </span>
      ))}
    </p>
  );
}
