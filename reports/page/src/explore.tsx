// The interactive panels of a report, from the timeline to the event list. Each shows the state at
// the cursor.

import { effect } from "@preact/signals";
import { render } from "preact";

import { Cluster } from "./cluster";
import { CursorBar } from "./cursor-bar";
import { EventList } from "./event-list";
import { Logs } from "./logs";
import { isPlaying } from "./playback";
import type { Report } from "./report";
import { cursor, moveTo, report } from "./state";
import { Legend, Timeline } from "./timeline";

/** Replaces the static timeline image with the interactive panels. */
export function explore(run: Report): void {
  report.value = run;
  moveTo(mostInteresting());
  followLink(location.href);
  addEventListener("hashchange", (event) => followLink(event.newURL));

  const place = document.getElementById("explore")!;
  place.replaceChildren();
  render(<Explore />, place);

  // Keep the cursor time in the URL, so that the link can be shared.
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
  document.querySelector(".picture")!.scrollIntoView({ block: "center" });
}

function Explore() {
  return (
    <>
      <h2>Timeline</h2>
      <p class="hint">
        Drag the cursor to see the state at that time in the panels below. It starts at the first
        violation or, if there is none, in the middle of the longest outage.
      </p>
      <Timeline report={report.value} />
      <Legend report={report.value} />
      {report.value.recording.traffic && (
        <button class="button watch" onClick={watch}>
          Watch it happen
        </button>
      )}
      <div class="panels">
        <Cluster report={report.value} />
        <Logs report={report.value} />
      </div>
      <EventList />
      <CursorBar />
    </>
  );
}
