// The pictures that a lesson can add for its subject: a grid of offsets, a group's lag, and the work
// of each server.

import { t } from "./language";
import { stripsAt, type Strip } from "./logs";
import { scene } from "./playback";
import { brokerColour, grouped, scrapeAt, valueAt } from "./report";
import type { Partition, Recording, Report, Series } from "./report";
import { movementOf } from "./scene/flights";
import { shownPartitions } from "./scene/nodes";
import { cursor } from "./state";

/** The number of offsets in a grid. */
const COLUMNS = 16;
/** A small lag must look small. */
const LAG_SCALE_MIN = 30;
/** The full length of a bar of work. It is fixed, so that the bars of different runs compare. */
const [READ_SCALE, WRITE_SCALE] = [100, 1500];

export function OffsetGrids({ report: { recording } }: { report: Report }) {
  return (
    <div class="subject">
      {shownPartitions(recording).map((partition) => (
        <OffsetGrid recording={recording} partition={partition} />
      ))}
      <p class="hint">{t("subject-offsets")}</p>
    </div>
  );
}

/** Shows the end of the logs or, if they have diverged earlier than that, the first difference. */
function firstOffset(strips: Strip[]): number {
  const end = Math.max(0, ...strips.map((strip) => strip.end));
  const epochAt = ({ epochs }: Strip, offset: number) =>
    epochs.find(({ from, to }) => from <= offset && offset < to)?.epoch ?? [];
  const differs = (offset: number) =>
    new Set(strips.flatMap((strip) => epochAt(strip, offset))).size > 1;
  const starts = strips.flatMap((strip) => strip.epochs.map(({ from }) => from));
  const first = Math.min(end - COLUMNS + 2, ...starts.filter(differs).map((from) => from - 3));
  // Scroll in steps, so that an offset stays in its column most of the time.
  return Math.max(0, Math.ceil(first / 2) * 2);
}

function OffsetGrid({ recording, partition }: { recording: Recording; partition: Partition }) {
  const strips = stripsAt(recording, partition, cursor.value);
  const first = firstOffset(strips);
  const offsets = Array.from({ length: COLUMNS }, (_, column) => first + column);
  const cell = ({ epochs, committed, truncated }: Strip, offset: number) => {
    const has = ({ from, to }: { from: number; to: number }) => from <= offset && offset < to;
    const range = epochs.find(has);
    if (!range) return <td class={truncated.some(has) ? "was-truncated" : ""} />;
    const state = offset < committed ? "is-committed" : "is-written";
    const marker = partition.markers.find(
      (it) => it.offset === offset && it.broker === range.broker,
    );
    const text = marker ? (marker.is_commit ? "✓" : "✕") : range.epoch;
    return <td class={`${state} ${brokerColour(Math.max(range.broker, 0))}`}>{text}</td>;
  };
  return (
    <table class="offsets">
      <thead>
        <tr>
          <th>{partition.name}</th>
          {offsets.map((offset) => (
            <th scope="col">{offset}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {strips.map((strip) => (
          <tr class={strip.isDown ? "is-down" : ""}>
            <th scope="row">
              {strip.name} <span>{strip.role}</span>
            </th>
            {offsets.map((offset) => cell(strip, offset))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

interface BarRow {
  name: string;
  note?: string;
  value: number | null;
}

function Bars({ title, rows, scale }: { title: string; rows: BarRow[]; scale: number }) {
  return (
    <table class="subject bars">
      <caption>{title}</caption>
      <tbody>
        {rows.map(({ name, note, value }) => (
          <tr>
            <th scope="row">
              {name} <span>{note}</span>
            </th>
            <td>
              <i style={{ width: `${Math.min((85 * (value ?? 0)) / scale, 85)}%` }} />{" "}
              {value === null ? "–" : grouped(value)}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function Lag({ report: { metrics } }: { report: Report }) {
  const all = metrics?.series.filter(({ metric }) => metric === "kafka_consumergroup_lag") ?? [];
  const row = ({ labels, changes }: Series) => {
    const { consumergroup, topic, partition } = Object.fromEntries(labels);
    const scrape = scrapeAt(metrics!, cursor.value);
    const value = changes.findLast(([from]) => from <= scrape)?.[1] ?? null;
    return { name: `${topic}-${partition}`, note: consumergroup, value };
  };
  const scale = Math.max(
    LAG_SCALE_MIN,
    ...all.flatMap(({ changes }) => changes.map(([, lag]) => lag ?? 0)),
  );
  return <Bars title={t("subject-lag")} rows={all.map(row)} scale={scale} />;
}

/** Counts each server's messages since the step began, for the purposes that the step shows. */
export function Work({ report: { recording } }: { report: Report }) {
  const { from, show } = scene.value!;
  const flights = movementOf(recording).flights.filter(
    ({ start, purpose }) => from <= start && start <= cursor.value && show.includes(purpose),
  );
  const clients = new Set(recording.clients.map((client) => client.name));
  const operations = flights.filter((flight) => clients.has(flight.to)).length;
  const rows = recording.servers.map(({ name, state }) => {
    const messages = flights.filter((flight) => flight.from === name || flight.to === name).length;
    return {
      name,
      note: t(`state-${valueAt(state, cursor.value) ?? "down"}`),
      value: operations > 0 ? Math.round((100 * messages) / operations) : null,
    };
  });
  const isReads = show.includes("reads");
  const title = t(isReads ? "subject-reads" : "subject-writes", { count: grouped(operations) });
  const most = Math.max(...rows.map(({ value }) => value ?? 0));
  const scale = isReads ? READ_SCALE : Math.max(WRITE_SCALE, most);
  return <Bars title={title} rows={rows} scale={scale} />;
}
