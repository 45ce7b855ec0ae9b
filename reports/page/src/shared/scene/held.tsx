// Draws held messages, parked on their links.

import { t } from "../language";
import { textWidth } from "../measure";
import type { Recording } from "../report";
import { cursor } from "../state";
import { STOPPED } from "../stepping";
import { heldLinksAt, type Flight } from "./flights";
import { wayBetween, type Layout } from "./layout";
import { labelOf } from "./words";

interface HeldProps {
  recording: Recording;
  places: Layout["places"];
}

export function HeldMessages({ recording, places }: HeldProps) {
  const time = Math.floor(cursor.value);
  // A release takes no simulated time, so a CSS animation shows the rest of the flight.
  const released = heldLinksAt(recording, time - 1).filter(
    ({ hold }) => hold.until === time && time < recording.end,
  );
  return [...heldLinksAt(recording, time), ...released].map((link) => {
    const from = places.get(link.from);
    const to = places.get(link.to);
    if (!from || !to) return null;
    const { path, at } = wayBetween(from, to);
    const parked = at(STOPPED.from);
    const end = at(1);
    const angle = (Math.atan2(end.y - at(0.95).y, end.x - at(0.95).x) * 180) / Math.PI;
    const text = summaryOf(link.isComplete ? link.flights : [], recording);
    const width = textWidth(text) + 30;
    return (
      <g key={`${link.from} ${link.to}`} class={released.includes(link) ? "held released" : "held"}>
        <path class="route" d={path} />
        <path d="M0 0l-8 -4v8z" transform={`translate(${end.x} ${end.y}) rotate(${angle})`} />
        <g transform={`translate(${parked.x} ${parked.y})`}>
          <g class="parked" style={{ "--rest": `${end.x - parked.x}px ${end.y - parked.y}px` }}>
            <rect x={-width / 2} y={-9.5} width={width} height={19} rx={4} />
            <path d={`M${7 - width / 2} -5h3v10h-3zm5 0h3v10h-3z`} />
            <text x={7} y={4.2}>
              {text}
            </text>
          </g>
        </g>
      </g>
    );
  });
}

/** The first message, and the number of those that wait behind it. */
function summaryOf([first, ...rest]: Flight[], recording: Recording): string {
  if (!first) return t("hold-held");
  const label = labelOf(first, recording);
  return rest.length > 0 ? `${label} +${rest.length}` : label;
}
