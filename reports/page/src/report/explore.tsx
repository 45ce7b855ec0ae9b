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
import { tab, Tabs, type Tab } from "./tabs";
import { Timeline } from "./timeline";

/** One second, in µs. */
const LEAD_IN = 1e6;

/** The static text of the report, without its verdict and headline. */
const summary = document.createElement("div");

/** Replaces the static report with the interactive one. */
export function explore(run: Report): void {
  report.value = run;
  moveTo(run.opens_at);
  tab.value ||= firstTab(run);
  followLink(location.hash);
  addEventListener("hashchange", (event) => followLink(new URL(event.newURL).hash));
  // In an embedded report, the browser would resolve such a link against the embedding page.
  addEventListener("click", (event) => {
    const link = (event.target as Element).closest('a[href^="#t="]');
    if (!link) return;
    event.preventDefault();
    followLink(link.getAttribute("href")!);
  });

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

function firstTab({ recording }: Report): Tab {
  // Without a cluster, there are only guests, and their messages explain the run.
  if (recording.servers.length === 0 && recording.traffic) return "sequence";
  return recording.instances.length > 0 ? "metrics" : "summary";
}

/** Links in the text point to a time: `#t=25.5`. A copied link may end with punctuation. */
function followLink(fragment: string): void {
  const time = /^#t=(\d*\.?\d+)/.exec(fragment)?.[1];
  if (!time) return;
  moveTo(Math.round(Number(time) * 1e6));
  document.querySelector(".timeline")?.scrollIntoView({ block: "nearest" });
}

/** Plays back the run from its first captured message, or from before what the report opens at. */
function watch(): void {
  const { opens_at, recording } = report.value;
  moveTo(Math.min(recording.traffic!.from, opens_at - LEAD_IN));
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
