// The panels of a report, from the timeline to the events. Each shows the time at the cursor.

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

/** Replaces the picture of the timeline by one that can be explored. */
export function explore(run: Report): void {
  report.value = run;
  moveTo(mostInteresting());
  followLink(location.href);
  addEventListener("hashchange", (event) => followLink(event.newURL));

  const place = document.getElementById("explore")!;
  place.replaceChildren();
  render(<Explore />, place);

  // The address always shows the same moment, so that it can be sent to somebody.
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

/** The first failure, or else the middle of the longest interruption. */
function mostInteresting(): number {
  const { lanes, story } = report.value;
  const failure = story.events.at[story.events.kinds.indexOf("x")];
  const stopped = lanes.flatMap((lane) => lane.bars.filter((bar) => bar.look === "stopped"));
  const [longest] = stopped.sort((one, other) => other.to - other.from - (one.to - one.from));
  return failure ?? (longest ? (longest.from + longest.to) / 2 : story.end);
}

/** Plays the part of the run whose messages are known. */
function watch(): void {
  moveTo(report.value.story.traffic!.from);
  isPlaying.value = true;
  document.querySelector(".picture")!.scrollIntoView({ block: "center" });
}

function Explore() {
  return (
    <>
      <h2>Timeline</h2>
      <p class="hint">
        Drag the cursor: everything below shows its moment. It begins at the first failure, or else
        in the middle of the longest interruption.
      </p>
      <Timeline report={report.value} />
      <Legend report={report.value} />
      {report.value.story.traffic && (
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
