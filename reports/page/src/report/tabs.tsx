// The tabs below the timeline: summary, metrics, logs, requests, replica logs and messages.

import { useSignalEffect } from "@preact/signals";

import { EventList } from "./event-list";
import { useKeys } from "../shared/keys";
import { t } from "../shared/language";
import { hasLogs } from "./log-table";
import { Logs } from "./logs";
import { MetricsPanel } from "./metrics";
import { Requests } from "./requests";
import { clearFilters } from "../shared/selection";
import { SequencePanel } from "./sequence";
import { explained, report } from "../shared/state";
import { keptOnReload } from "../shared/view-state";

export type Tab = "summary" | "metrics" | "logs" | "requests" | "replicas" | "sequence";

/** The chosen tab. If none is chosen or a run lacks it, the logs are shown. */
export const tab = keptOnReload<Tab | "">("tab", "");

/** `summary` is the static text of a report. */
export function Tabs({ summary }: { summary?: HTMLElement }) {
  const { metrics, requests, recording } = report.value;
  const has = {
    summary,
    metrics,
    logs: true,
    requests,
    replicas: hasLogs(recording),
    sequence: recording.traffic,
  };
  const tabs = (Object.keys(has) as Tab[]).filter((name) => has[name]);
  const shown = tabs.find((name) => name === tab.value) ?? "logs";
  // Reveal the causes of an event when they are requested with the keyboard.
  useSignalEffect(() => void (explained.value >= 0 && (tab.value = "logs")));
  useKeys({
    ...Object.fromEntries(tabs.map((name, index) => [index + 1, () => (tab.value = name)])),
    Escape: clearFilters,
    "/": () => {
      if (shown !== "requests") tab.value = "logs";
      queueMicrotask(() => document.getElementById("search")?.focus());
    },
  });
  return (
    <div class="tabs">
      <nav aria-label={t("window-panels")}>
        {tabs.map((name, index) => (
          <button
            aria-pressed={shown === name}
            aria-keyshortcuts={`${index + 1}`}
            onClick={() => (tab.value = name)}
          >
            {t(`tab-${name}`)}
          </button>
        ))}
      </nav>
      {summary && (
        <div
          class="summary"
          hidden={shown !== "summary"}
          ref={(element) => void (summary.isConnected || element?.append(summary))}
        />
      )}
      {shown === "metrics" && <MetricsPanel metrics={metrics!} />}
      {shown === "logs" && <EventList />}
      {shown === "requests" && <Requests />}
      {shown === "replicas" && <Logs report={report.value} />}
      {shown === "sequence" && <SequencePanel report={report.value} traffic={recording.traffic!} />}
    </div>
  );
}
