// The active run of the playground: its status at the cursor, and its panels.

import { computed } from "@preact/signals";
import type { ComponentChildren } from "preact";

import { Tabs } from "../report/tabs";
import { Timeline } from "../report/timeline";
import { modeOf, t } from "../shared/language";
import { columnAt, lastBefore, stoppedSince, valueAt } from "../shared/report";
import { Filters } from "../shared/selection";
import { cursor, horizon, report } from "../shared/state";
import { Controls } from "./controls";
import { extend } from "./forks";

const isOver = computed(() => cursor.value === report.value.recording.end);

/** The status headline: the most severe condition at the cursor. */
const status = computed(() => {
  const { clients, ensembles, events, partitions, samples } = report.value.recording;
  const time = cursor.value;
  if (partitions.some((partition) => partition.losses.some((loss) => loss.at <= time))) {
    return t("live-acknowledged-records-were-lost");
  }
  const stopped = clients.filter(
    (client) => stoppedSince(report.value, client.operation, time) !== undefined,
  );
  if (stopped.length > 0)
    return t("live-outage", { clients: stopped.map((client) => client.operation).join(", ") });
  if ((events.at[events.kinds.indexOf("x")] ?? Infinity) <= time) return t("live-violation");
  const sample = lastBefore(samples, time);
  if (clients.length > 0 && clients.every((client) => columnAt(client.done, sample) === 0)) {
    return t("live-no-client-has-been");
  }
  return ensembles.some((ensemble) => valueAt(ensemble.state, time)?.leader == null)
    ? t("live-no-leader-no-outage", { mode: modeOf(report.value.recording) })
    : t("live-no-outage");
});

export function Watch({ children }: { children?: ComponentChildren }) {
  return (
    <>
      <div class="row status">
        <h1 aria-live="polite" tabIndex={-1}>
          {status}
        </h1>
        {isOver.value && (
          <button class="button primary" onClick={extend}>
            {t("live-run-for-another-minute")}
          </button>
        )}
        <div class="actions">
          <Filters recording={report.value.recording} />
        </div>
      </div>
      <Controls>{children}</Controls>
      <Timeline report={report.value} horizon={horizon} isDense />
      <Tabs />
    </>
  );
}
