// The timeline, with one lane for each entity that has a state, and the cursor that drives all
// panels.

import { useSignal, type Signal } from "@preact/signals";
import { useRef } from "preact/hooks";

import { Checkbox } from "../shared/cursor-list";
import { asButton } from "../shared/keys";
import { modeOf, render, t } from "../shared/language";
import { fit, textWidth, useWidth } from "../shared/measure";
import {
  isOutage,
  brokerColour,
  lastBefore,
  seconds,
  type Bar,
  type Lane,
  type MitigatedRun,
  type Recording,
  type Report,
} from "../shared/report";
import {
  isInSelection,
  selectedNode,
  selectedPartition,
  subjectOf,
  toggle,
} from "../shared/selection";
import { current, cursor, moveTo, report as shown } from "../shared/state";
import { timeAt, visibleRange, ZoomButtons, zoomBy, zoomTo, type TimeRange } from "../shared/zoom";

/** The heights of a lane, a partition's lane and a bar, and the gap between groups of lanes. */
const ROOMY = { lane: 24, partitionLane: 53, bar: 16, gap: 20 };
const DENSE = { lane: 19, partitionLane: 36, bar: 14, gap: 6 };
/** A dense timeline with more lanes than this hides those in which nothing happens. */
const DENSE_LANES_MAX = 14;
/** In a dense timeline, group headings have their own column of this width. */
const HEADINGS = 100;
/** The height of a line of text. */
const TEXT = 14;
const AXIS = 26;
/** Below this width, lane names are drawn above the lanes. */
const NARROW = 480;
const NAMES = 132;
const NAMES_MAX = 280;
const NAME_ABOVE = 16;
/** A shorter drag on the axis is a click. */
const DRAG_MIN = 6;
/** The distance that the wheel scrolls to double the zoom. */
const WHEEL_PER_DOUBLING = 100;

/** The positions of the time axis and the lanes. */
interface Layout {
  range: TimeRange;
  left: number;
  width: number;
  height: number;
  bar: number;
  /** The x coordinate of the lanes' names. */
  indent: number;
  rows: { lane: Lane; y: number; height: number; name: string; heading: string }[];
  x: (time: number) => number;
}

function layOut(lanes: Lane[], range: TimeRange, width: number, isDense = false): Layout {
  const isNarrow = width < NARROW;
  const longest = Math.max(...lanes.map((lane) => textWidth(render(lane.name))));
  const sizes = isDense && !isNarrow ? DENSE : ROOMY;
  const indent = sizes === DENSE ? HEADINGS : 0;
  const names = Math.min(Math.max(NAMES - indent, longest * 1.1 + 16), NAMES_MAX - indent);
  const left = isNarrow ? 0 : indent + names;
  let y = AXIS;
  let group = "";
  const rows = lanes.map((lane) => {
    const isFirst = render(lane.group) !== group;
    if (isFirst && (group !== "" || lane.name)) y += sizes.gap;
    group = render(lane.group);
    const name = render(lane.name) || (isFirst && !indent ? group : "");
    const heading = isFirst && (lane.name || indent) ? group : "";
    if (isNarrow && name) y += NAME_ABOVE;
    const height = lane.minimum === undefined ? sizes.lane : sizes.partitionLane;
    y += height;
    return { lane, y: y - height, height, name, heading };
  });
  const x = (time: number) =>
    left + ((width - left) * (time - range.from)) / (range.to - range.from);
  return { range, left, width, height: y + 6, bar: sizes.bar, indent, rows, x };
}

interface TimelineProps {
  report: Report;
  /** The end of the time axis. Defaults to the end of the run. */
  end?: number;
  /** Nothing is drawn after this time. */
  horizon?: Signal<number>;
  /** The time at which this run first differs from the compared run. */
  difference?: number;
  /** Whether the timeline shares a window with other panels, and their selection and zoom. */
  isDense?: boolean;
}

function Legend({ report: { lanes, recording } }: { report: Report }) {
  const has = (look: string) => lanes.some((lane) => lane.bars.some((bar) => bar.look === look));
  const keys = [
    ["works", t("legend-available")],
    ["stopped", t("legend-outage")],
    ["expected", has("expected") && t("legend-expected")],
    ["session", has("session") && t("legend-session", { mode: modeOf(recording) })],
    ["led", recording.partitions.length > 0 && t("legend-partition")],
  ];
  return (
    <p class="legend">
      {keys.map(
        ([look, text]) =>
          text && (
            <span>
              <i class={`key ${look}`} />
              {text}
            </span>
          ),
      )}
    </p>
  );
}

function isHarm(bar: Bar): boolean {
  return bar.look === "failure" || bar.look === "incident";
}

/** Whether a lane shows no trouble, and no change after the first step. */
function isQuiet({ bars }: Lane, { steps, end }: Recording): boolean {
  const from = steps[0]?.at ?? end;
  const isSteady = (bar: Bar) =>
    bar.from < from && bar.to === end && ["works", "session", "led"].includes(bar.look);
  return bars.every((bar) => isSteady(bar) || (bar.to < from && !isHarm(bar)));
}

/** The lanes of a dense timeline: failures first, and only what is selected or eventful. */
function focus(lanes: Lane[], recording: Recording, lanesMax: number): Lane[] {
  const isFiltered = selectedNode.value || selectedPartition.value;
  const isCrowded = lanes.filter((lane) => !lane.is_folded).length > lanesMax;
  return lanes.filter((lane) => {
    const subject = subjectOf(lane, recording);
    if (isFiltered && subject) return isInSelection(subject, recording);
    if (isFiltered) return lane.bars.length > 0 && (!lane.is_folded || !!lane.operation);
    const isHidden = isCrowded && !lane.operation && (subject || lane.bars.length === 0);
    return !lane.is_folded && !(isHidden && isQuiet(lane, recording));
  });
}

/** Moves the lanes for failures to the top, and adds a mitigated run's lanes after the clients. */
function arrange(lanes: Lane[], mitigation?: MitigatedRun): Lane[] {
  const isFailure = (lane: Lane) => lane.bars[0]?.look === "failure";
  const arranged = lanes.toSorted((a, b) => +isFailure(b) - +isFailure(a));
  const mitigated = (mitigation?.lanes ?? []).map((lane) => ({
    ...lane,
    group: t("timeline-mitigated"),
    name: lane.name || lane.group,
  }));
  const clients = render(mitigation?.lanes[0]?.group ?? "");
  const after = arranged.findLastIndex((lane) => render(lane.group) === clients);
  return arranged.toSpliced(after + 1, 0, ...mitigated);
}

export function Timeline(props: TimelineProps) {
  const { report, isDense } = props;
  const [element, width] = useWidth<HTMLDivElement>();
  const showsAll = useSignal(false);
  const compared = useSignal(-1);
  // A lane that exists only for a loss or an incident would give away the future.
  const isRevealed = ({ bars: [first] }: Lane) =>
    !first || !isHarm(first) || first.from <= (props.horizon?.value ?? Infinity);
  const all = report.lanes.filter(isRevealed);
  // In a live run, it is not known yet in which lanes something will happen.
  const lanesMax = props.horizon ? Infinity : DENSE_LANES_MAX;
  const usual = isDense
    ? focus(all, report.recording, lanesMax)
    : all.filter((lane) => !lane.is_folded);
  let lanes = showsAll.value ? all : usual;
  if (isDense) lanes = arrange(lanes, report.mitigations[compared.value]);
  const unfold = usual.length < all.length && (
    <Checkbox isOn={showsAll} label={t("timeline-all-lanes", { count: all.length })} />
  );
  return (
    <div class="timeline">
      <div ref={element} onScroll={keepAxisInView}>
        {width.value > 0 && <Picture {...props} lanes={lanes} width={width.value} />}
      </div>
      {(unfold || isDense) && (
        <div class="tools">
          {report.mitigations.length > 0 && (
            <select
              aria-label={t("timeline-compare")}
              onChange={(event) => (compared.value = event.currentTarget.selectedIndex - 1)}
            >
              <option>{t("timeline-compare")}</option>
              {report.mitigations.map(({ change }) => (
                <option>{change}</option>
              ))}
            </select>
          )}
          {unfold}
          {isDense && (
            <details>
              <summary>{t("timeline-legend")}</summary>
              <Legend report={report} />
            </details>
          )}
          {isDense && <ZoomButtons />}
        </div>
      )}
    </div>
  );
}

function Picture(props: TimelineProps & { lanes: Lane[]; width: number }) {
  const { report, lanes, width, end = report.recording.end, horizon, difference } = props;
  const range = props.isDense ? visibleRange.value : { from: 0, to: end };
  const layout = layOut(lanes, range, width, props.isDense);
  /** The distance between two fingers, during a pinch. */
  const spread = useRef(0);
  const pinch = ({ touches }: TouchEvent) => {
    const distance = touches.length === 2 ? Math.abs(touches[0]!.pageX - touches[1]!.pageX) : 0;
    if (spread.current > 0 && distance > 0) zoomBy(distance / spread.current);
    spread.current = distance;
  };
  const gestures = {
    onWheel: zoomByWheel,
    onTouchStart: pinch,
    onTouchMove: pinch,
    onTouchEnd: pinch,
  };
  const pointTo = (event: PointerEvent) => {
    if (event.isPrimary && spread.current === 0) moveTo(timeOf(event, layout));
  };
  return (
    <svg
      class="lanes"
      width={width}
      height={layout.height}
      onPointerDown={(event) => {
        if ((event.target as Element).matches(".name[role], .axis")) return;
        event.currentTarget.setPointerCapture(event.pointerId);
        pointTo(event);
      }}
      onPointerMove={(event) =>
        event.currentTarget.hasPointerCapture(event.pointerId) && pointTo(event)
      }
      {...(props.isDense && gestures)}
    >
      <Lanes layout={layout} horizon={horizon} />
      <Names layout={layout} recording={props.isDense ? report.recording : undefined} />
      <Axis layout={layout} />
      {props.isDense && <RangeSelector layout={layout} />}
      {difference !== undefined && (
        <path
          class="difference"
          d={`M${layout.x(difference)} ${layout.height}V${AXIS}l-5 -5l5 -5l5 5l-5 5`}
        >
          <title>{t("timeline-first-difference")}</title>
        </path>
      )}
      <Cursor report={report} layout={layout} />
    </svg>
  );
}

function timeOf(event: PointerEvent, { range, left, width }: Layout): number {
  const box = (event.currentTarget as Element).closest("svg")!.getBoundingClientRect();
  return timeAt(range, (event.clientX - box.left - left) / (width - left));
}

/** Browsers also report a pinch on a touchpad as Ctrl and the wheel. */
function zoomByWheel(event: WheelEvent): void {
  if (!event.ctrlKey) return;
  event.preventDefault();
  zoomBy(2 ** (-event.deltaY / WHEEL_PER_DOUBLING));
}

/** Zooms to the range over which the pointer is dragged on the axis. */
function RangeSelector({ layout }: { layout: Layout }) {
  const anchor = useRef(0);
  const dragged = useSignal<TimeRange | undefined>(undefined);
  const widthOf = ({ from, to }: TimeRange) => layout.x(to) - layout.x(from);
  const dragTo = (event: PointerEvent) => {
    const ends = [anchor.current, timeOf(event, layout)];
    dragged.value = { from: Math.min(...ends), to: Math.max(...ends) };
  };
  return (
    <>
      {dragged.value && (
        <rect
          class="dragged"
          x={layout.x(dragged.value.from)}
          width={widthOf(dragged.value)}
          height={layout.height}
        />
      )}
      <rect
        class="axis"
        x={layout.left}
        width={layout.width - layout.left}
        height={AXIS}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          anchor.current = timeOf(event, layout);
          dragTo(event);
        }}
        onPointerMove={(event) => dragged.value && dragTo(event)}
        onPointerUp={() => {
          if (!dragged.value) return;
          if (widthOf(dragged.value) < DRAG_MIN) moveTo(anchor.current);
          else zoomTo(dragged.value);
        }}
        onLostPointerCapture={() => (dragged.value = undefined)}
      />
    </>
  );
}

/** A lane's bars that overlap the range, clipped to the horizon. */
function barsIn(lane: Lane, { from, to }: TimeRange, horizon = Infinity): Bar[] {
  return lane.bars
    .filter((bar) => from <= bar.to && bar.from <= Math.min(to, horizon))
    .map((bar) => {
      if (bar.to <= horizon) return bar;
      // The length of an outage and the size of a loss are not known until they end.
      if (isOutage(bar)) return { ...bar, to: horizon, text: t("timeline-outage"), gist: "" };
      return { ...bar, to: horizon, text: bar.look === "failure" ? "" : bar.text };
    });
}

function ticksOf(layout: Layout): number[] {
  const { from, to } = layout.range;
  const gap = tickGap(layout);
  const ticks = [];
  for (let time = Math.ceil(from / gap) * gap; time <= to; time += gap) ticks.push(time);
  return ticks;
}

/** A part of an SVG cannot be sticky, so the style sheet shifts the axis by this distance. */
function keepAxisInView({ currentTarget }: { currentTarget: HTMLElement }): void {
  currentTarget.style.setProperty("--scrolled", `${currentTarget.scrollTop}px`);
}

function Axis({ layout }: { layout: Layout }) {
  const decimals = Math.max(0, 6 - Math.floor(Math.log10(tickGap(layout))));
  return (
    <g class="ticks" aria-hidden="true">
      <rect width={layout.width} height={AXIS - TEXT / 2} />
      {ticksOf(layout).map((time) => {
        const x = layout.x(time);
        const anchor = x > layout.width - 28 ? "end" : x < 28 ? "start" : "middle";
        return (
          <text class="tick" x={x} y={12} text-anchor={anchor}>
            {seconds(time, decimals)}
          </text>
        );
      })}
    </g>
  );
}

/** Draws the parts of the timeline that do not depend on the cursor. */
function Lanes({ layout, horizon }: { layout: Layout; horizon?: Signal<number> }) {
  return (
    <g aria-hidden="true">
      <defs>
        <pattern
          id="hatch"
          width={5}
          height={5}
          patternUnits="userSpaceOnUse"
          patternTransform="rotate(45)"
        >
          <rect width={1.5} height={5} />
        </pattern>
      </defs>
      {ticksOf(layout).map((time) => (
        <line class="grid" x1={layout.x(time)} x2={layout.x(time)} y1={AXIS} y2={layout.height} />
      ))}
      {layout.rows.map(({ lane, y, height }) => {
        return (
          <>
            <line
              class="base"
              x1={layout.left}
              x2={layout.width}
              y1={y + height - 4}
              y2={y + height - 4}
            />
            <Bars
              lane={{ ...lane, bars: barsIn(lane, layout.range, horizon?.value) }}
              y={y}
              height={height}
              layout={layout}
            />
          </>
        );
      })}
    </g>
  );
}

/** The lanes' names and headings. With a `recording`, a name selects its node or partition. */
function Names({ layout, recording }: { layout: Layout; recording?: Recording }) {
  const { left, indent } = layout;
  return layout.rows.map(({ lane, y, height, name, heading }) => {
    const nameY = left === 0 ? y - 3 : y + height / 2 + 4;
    const subject = recording && subjectOf(lane, recording);
    return (
      <>
        {heading && (
          <text class="group" x={0} y={indent ? nameY : left === 0 ? y - NAME_ABOVE - 2 : y - 1}>
            {heading}
          </text>
        )}
        <text
          class="name"
          x={indent}
          y={nameY}
          aria-pressed={subject && subject[0].value === subject[1]}
          {...(subject && asButton(name, () => toggle(...subject)))}
        >
          {left === 0 ? name : fit(name, (left - indent) / 1.1)}
        </text>
      </>
    );
  });
}

/** The interval between axis ticks. */
function tickGap({ range, width, left }: Layout): number {
  const length = range.to - range.from;
  const most = Math.max(2, Math.floor((width - left) / 90));
  const short = [1, 2, 5, 10, 20, 50, 100, 200, 500].map((gap) => gap * 1e3);
  const long = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600].map((gap) => gap * 1e6);
  return [...short, ...long].find((gap) => length / gap <= most) ?? length;
}

interface BarsProps {
  lane: Lane;
  y: number;
  height: number;
  layout: Layout;
}

function Bars({ lane, y, height, layout }: BarsProps) {
  const full = lane.minimum === undefined ? layout.bar : height - 8;
  const top = y + (height - full) / 2;
  const shapes = lane.bars.map((bar, index) => {
    // A mark at the end of the run must stay visible next to the cursor.
    const x = Math.min(Math.max(layout.x(bar.from), layout.left), layout.width - 4);
    const width = Math.max(Math.min(layout.x(bar.to), layout.width) - x, 2);
    const next = lane.bars[index + 1];
    const room = next && next.from >= bar.to ? layout.x(next.from) - x : layout.width - x;
    const minimum = full * (lane.minimum ?? 1);
    return <Shape {...{ bar, x, width, room, top, full, minimum, y, height }} />;
  });
  const level = top + full * (1 - (lane.minimum ?? 0));
  return (
    <>
      {shapes}
      {lane.minimum !== undefined && (
        <line class="minimum" x1={layout.left} x2={layout.width} y1={level} y2={level} />
      )}
    </>
  );
}

interface ShapeProps {
  bar: Bar;
  x: number;
  width: number;
  /** The width up to the next bar. */
  room: number;
  top: number;
  full: number;
  /** The height of the line for `min.insync.replicas`. */
  minimum: number;
  y: number;
  height: number;
}

/**
 * The longest form of a bar's label that fits. A leader should not be identified by colour alone.
 */
function labelOf({ look, text: message, gist }: Bar, width: number): string {
  const text = render(message);
  const forms = look === "session" ? [] : [text];
  if (gist) forms.push(gist);
  if (gist && look === "led") forms.push(/\d*$/.exec(gist)![0]);
  if (["fault", "repair", "command"].includes(look) && width > 40) forms.push(fit(text, width));
  return forms.find((form) => textWidth(form) <= width) ?? "";
}

function Shape({ bar, x, width, room, top, full, minimum, y, height }: ShapeProps) {
  const broker = bar.broker === undefined ? "" : ` ${brokerColour(bar.broker)}`;
  const tall = full * (bar.height ?? 1);
  const box =
    bar.look === "session"
      ? { y: y + height - 4, height: 2 }
      : { y: top + full - tall, height: tall };
  const isMark = bar.from === bar.to || ["fault", "failure", "incident"].includes(bar.look);
  const isOutside = isMark && textWidth(render(bar.text)) + 10 > width && room - width > width;
  const text = labelOf(bar, (isOutside ? room - width : width) - 10);
  // A short bar's label is drawn above it, and no label crosses the min ISR line.
  const isLow = tall < TEXT;
  const above = isLow ? tall + 3 : minimum < TEXT ? Math.min(minimum + 4, tall - TEXT + 2) : 3;
  const middle = bar.height === undefined ? top + full / 2 + 4 : top + full - above;
  return (
    <>
      <rect
        class={`${bar.look}${broker}${(bar.height ?? 1) < 1 ? " short" : ""}`}
        x={x}
        width={width}
        {...box}
      >
        <title>{`${seconds(bar.from)}: ${render(bar.text)}`}</title>
      </rect>
      {text && (
        <text
          class={isLow || isOutside ? "beside" : `${bar.look}-text`}
          x={x + 5 + (isOutside ? width : 0)}
          y={middle}
        >
          {text}
        </text>
      )}
    </>
  );
}

function Cursor({ report, layout }: { report: Report; layout: Layout }) {
  const x = layout.x(cursor.value);
  const { events, end } = report.recording;
  const event = report === shown.value ? current.value : lastBefore(events.at, cursor.value);
  const text =
    event < 0 ? "" : `: ${events.names[events.who[event]!]} ${render(events.texts[event]!)}`;
  const label = seconds(cursor.value);
  const width = textWidth(label) + 12;
  const left = Math.min(Math.max(x - width / 2, 0), layout.width - width);
  return (
    <g
      class="cursor"
      role="slider"
      tabindex={0}
      aria-label={t("events-time")}
      aria-valuemin={0}
      aria-valuemax={end / 1e6}
      aria-valuenow={cursor.value / 1e6}
      aria-valuetext={`${label}${text}`}
    >
      <line x1={x} x2={x} y1={16} y2={layout.height} />
      <rect x={left} y={0} width={width} height={18} rx={9} />
      <text x={left + 6} y={13}>
        {label}
      </text>
    </g>
  );
}
