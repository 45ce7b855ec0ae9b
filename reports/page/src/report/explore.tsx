// A report as one window: the timeline, the cluster and tabs, all showing the state at the cursor.

import { batch, effect } from "@preact/signals";
import { render } from "preact";

import { Cluster } from "./cluster";
import { CursorBar } from "../shared/cursor-bar";
import { t } from "../shared/language";
import { isPlaying } from "../shared/playback";
import { seconds, type Report } from "../shared/report";
import { clearFilters, Filters, selectedNode, toggle } from "../shared/selection";
import { choose, cursor, explained, moveTo, report } from "../shared/state";
import { tab, Tabs } from "./tabs";
import { Timeline } from "./timeline";

/** The static text of the report, without its verdict and headline. */
const summary = document.createElement("div");

/** Replaces the static report with the interactive one. */
export function explore(run: Report): void {
  report.value = run;
  moveTo(mostInteresting());
  if (run.recording.instances.length > 0) tab.value = "metrics";
  // Without a cluster, there are only guests, and their messages explain the run.
  if (run.recording.servers.length === 0 && run.recording.traffic) tab.value = "sequence";
  followLink(location.href);
  addEventListener("hashchange", (event) => followLink(event.newURL));

  const main = document.querySelector("main")!;
  document.getElementById("explore")!.remove();
  summary.append(...main.querySelectorAll("header > dl, main > section"));
  // The glossary section has the same definitions.
  main.querySelector("header > aside")?.remove();
  main.classList.add("window");
  render(<Window />, main.appendChild(document.createElement("div")));

  // Keep the cursor time in the URL, so that the link can be shared. A report that is embedded in
  // an overview page has no URL of its own.
  if (location.protocol === "about:") return;
  let waiting = 0;
  effect(() => {
    const time = Math.round(cursor.value) / 1e6;
    clearTimeout(waiting);
    waiting = window.setTimeout(() => history.replaceState(null, "", `#t=${time}`), 300);
  });
}

/** Links in the text point to a time: `#t=25.5`. */
function followLink(address: string): void {
  const time = /#t=([\d.]+)$/.exec(address)?.[1];
  if (!time) return;
  moveTo(Number(time) * 1e6);
  document.querySelector(".timeline")?.scrollIntoView({ block: "nearest" });
}

/** The time of the first violation or, if there is none, the middle of the longest outage. */
function mostInteresting(): number {
  const { lanes, recording } = report.value;
  const failure = recording.events.at[recording.events.kinds.indexOf("x")];
  const stopped = lanes.flatMap((lane) => lane.bars.filter((bar) => bar.look === "stopped"));
  const [longest] = stopped.sort((a, b) => b.to - b.from - (a.to - a.from));
  return failure ?? (longest ? (longest.from + longest.to) / 2 : recording.end);
}

/** Plays back the part of the run for which messages were captured. */
function watch(): void {
  moveTo(report.value.recording.traffic!.from);
  isPlaying.value = true;
  document.querySelector(".picture")?.scrollIntoView({ block: "nearest" });
}

function explain(event: number): void {
  batch(() => {
    clearFilters();
    choose(event);
    explained.value = event;
    tab.value = "logs";
  });
}

function Window() {
  const { recording } = report.value;
  const violation = recording.events.kinds.indexOf("x");
  return (
    <>
      <div class="actions">
        {violation >= 0 && (
          <button class="button violation" onClick={() => explain(violation)}>
            {t("window-violation", { time: seconds(recording.events.at[violation]!) })}
          </button>
        )}
        {recording.traffic && (
          <button class="button" onClick={watch}>
            {t("window-watch")}
          </button>
        )}
        <Filters recording={recording} />
      </div>
      <Timeline report={report.value} isDense />
      <SelectableCluster />
      <Tabs summary={summary} />
      <CursorBar />
    </>
  );
}

function SelectableCluster() {
  const onNode = (name: string) => toggle(selectedNode, name);
  return <Cluster report={report.value} hands={{ selected: selectedNode.value, onNode }} isDense />;
}
