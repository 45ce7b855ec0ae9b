// The pictures that a lesson can add for its subject: a group's lag, and the work of each server.

import { t } from "../shared/language";
import { scene } from "../shared/playback";
import { grouped, scrapeAt, valueAt } from "../shared/report";
import type { Report, Series } from "../shared/report";
import { movementOf } from "../shared/scene/flights";
import { cursor } from "../shared/state";

/** A small lag must look small. */
const LAG_SCALE_MIN = 30;
/** The full length of a bar of work. It is fixed, so that the bars of different runs compare. */
const [READ_SCALE, WRITE_SCALE] = [100, 1500];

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
