// A message sequence diagram, with one lifeline per node and one arrow per message.

import { signal, type Signal } from "@preact/signals";
import { useLayoutEffect, useMemo } from "preact/hooks";

import { language, t } from "../shared/language";
import { fit, textWidth, useWidth } from "../shared/measure";
import { isPlaying } from "../shared/playback";
import { grouped, lastBefore, seconds } from "../shared/report";
import type { Purpose, Recording, Report, Traffic } from "../shared/report";
import { isDelivered, movementOf, type Flight } from "../shared/scene/flights";
import { labelOf, sentenceOf } from "../shared/scene/words";
import { selectedNode } from "../shared/selection";
import { isState, rowsOf, type Note, type Row } from "./sequence-rows";
import { cursor, horizon, moveTo } from "../shared/state";

/** Messages are drawn in pages of this size: the page at the cursor, and its two neighbours. */
const PAGE = 40;
/** The width of the margin with the times. */
const MARGIN = 60;
const COLUMN = { narrowest: 66, widest: 200 };
/** The space that a name takes as a heading, relative to its width as a label. */
const NAME_SCALE = 1.35;
/** The height of a line of text. */
const TEXT = 14;
/** The space below the last row. */
const FOOT = 20;
/** The distance that the current row keeps from the upper and the lower edge. */
const CLEARANCE = 60;

interface SequenceProps {
  report: Report;
  from: number;
  to: number;
  show: Purpose[];
  /** If any nodes are given, only their messages are shown. */
  nodes?: string[];
  /** Nothing is drawn after this time. Defaults to the cursor. */
  until?: Signal<number>;
}

/** The messages to show, their send times, and the nodes that take part. */
function select({ report: { recording }, from, to, show, nodes = [] }: SequenceProps) {
  const flights = movementOf(recording).flights.filter(
    (flight) =>
      from <= flight.start &&
      flight.start < to &&
      show.includes(flight.purpose) &&
      (nodes.length === 0 || nodes.includes(flight.from) || nodes.includes(flight.to)),
  );
  const involved = new Set(flights.flatMap((flight) => [flight.from, flight.to]));
  const { clients, guests, brokers, servers } = recording;
  // A server that stays silent in an election still counts towards the size of the majority.
  if (nodes.length === 0 && show.includes("votes")) {
    for (const { name } of servers) involved.add(name);
  }
  const names = new Set([...clients, ...guests, ...brokers, ...servers].map(({ name }) => name));
  return {
    flights,
    starts: flights.map((flight) => flight.start),
    nodes: [...names].filter((name) => involved.has(name)),
  };
}

function goTo(time: number | undefined): void {
  if (time === undefined) return;
  isPlaying.value = false;
  moveTo(time);
}

export function Sequence(props: SequenceProps) {
  const { report, from, to, show, until = cursor } = props;
  const { recording } = report;
  const [element, width] = useWidth<HTMLDivElement>();
  const { flights, starts, nodes } = useMemo(
    () => select(props),
    [recording, from, to, show.join(), props.nodes?.join()],
  );
  const first = Math.max(0, Math.floor(lastBefore(starts, cursor.value) / PAGE) - 1) * PAGE;
  const end = first + 3 * PAGE;
  const rows = useMemo(() => {
    const times = { from: first > 0 ? starts[first]! : from, to: starts[end] ?? to };
    // A message from an earlier page, such as a held one, may arrive on these pages.
    const underway = flights.slice(0, first).filter((flight) => flight.end >= times.from);
    const drawn = [...underway.slice(-PAGE), ...flights.slice(first, end)];
    return rowsOf(recording, { ...times, show, nodes, flights: drawn });
  }, [flights, first, language.value]);
  const times = rows.map((row) => row.at);
  const count = lastBefore(times, until.value) + 1;
  const later = lastBefore(starts, until.value) + 1 - end;
  const now = rows[lastBefore(times, cursor.value)]?.y ?? 0;

  const share = Math.floor((width.value - MARGIN) / Math.max(nodes.length, 1));
  const nameWidths = nodes.map((node) => Math.ceil(textWidth(node) * NAME_SCALE));
  const column = Math.min(Math.max(share, COLUMN.narrowest, ...nameWidths), COLUMN.widest);
  const diagram = useMemo(
    () => <Diagram {...{ recording, nodes, column }} rows={rows.slice(0, count)} />,
    [rows, count, column],
  );
  useLayoutEffect(() => {
    // Scroll the diagram, but never the page.
    const box = element.current!;
    const y = box.querySelector<HTMLElement>(".rows")!.offsetTop + now;
    const isInView =
      box.scrollTop + CLEARANCE <= y && y <= box.scrollTop + box.clientHeight - CLEARANCE;
    if (!isInView) box.scrollTop = y - box.clientHeight / 2;
  }, [rows, now]);
  const stepByRow = (event: KeyboardEvent) => {
    if (event.key === "ArrowDown") goTo(times.find((at) => at > cursor.value));
    else if (event.key === "ArrowUp") goTo(times.findLast((at) => at < cursor.value));
    else return;
    event.preventDefault();
  };
  return (
    <div
      class="sequence"
      ref={element}
      role="group"
      aria-label={t("sequence-title")}
      tabIndex={0}
      // In a lesson, stepping ahead would reveal the answer to a question.
      onKeyDown={props.until && stepByRow}
    >
      <div class="heads" aria-hidden="true" style={{ paddingLeft: `${MARGIN}px` }}>
        {nodes.map((node) => (
          <b style={{ width: `${column}px` }}>{node}</b>
        ))}
      </div>
      {first > 0 && (
        <button class="plain" onClick={() => goTo(starts[first - 1])}>
          {t("events-earlier", { count: grouped(first) })}
        </button>
      )}
      <div class="rows">
        {now > 0 && props.until && <i class="now" style={{ top: `${now}px` }} />}
        {diagram}
      </div>
      {later > 0 && (
        <button class="plain" onClick={() => goTo(starts[end])}>
          {t("events-later", { count: grouped(later) })}
        </button>
      )}
      {lastBefore(starts, until.value) < 0 && <p class="quiet">{t("sequence-none")}</p>}
    </div>
  );
}

interface DiagramProps {
  recording: Recording;
  rows: Row[];
  nodes: string[];
  /** The distance between two lifelines. */
  column: number;
}

function Diagram({ recording, rows, nodes, column }: DiagramProps) {
  const width = MARGIN + nodes.length * column;
  const height = (rows.at(-1)?.y ?? 0) + FOOT;
  const x = (node: string) => MARGIN + (nodes.indexOf(node) + 0.5) * column;
  const sends = rows.filter((row) => row.kind === "send");
  const arrivals = rows.filter((row) => row.kind === "arrival");
  const arrivalY = new Map(arrivals.map((row) => [row.flights[0], row.y]));
  const pointTo = (event: MouseEvent) => {
    // A lesson may enlarge the diagram.
    const box = (event.currentTarget as Element).getBoundingClientRect();
    const y = ((event.clientY - box.top) * height) / box.height;
    goTo(rows.find((row) => y <= row.y + 4)?.at);
  };
  return (
    <>
      <svg width={width} height={height} aria-hidden="true" onClick={pointTo}>
        {nodes.map((node) => (
          <Lifeline node={node} x={x(node)} rows={rows} height={height} />
        ))}
        <Times rows={rows} width={width} />
        {sends.map(({ flights, y }) =>
          flights.map((flight) => (
            <Arrow flight={flight} x={x} y={y} arrivalY={arrivalY.get(flight)} />
          )),
        )}
        {sends.map((row) => (
          <Label row={row} x={x} width={width} recording={recording} />
        ))}
        {rows.map(({ notes, y }) =>
          notes.map((note) => <Tag note={note} x={x(note.node)} y={y} right={width} />),
        )}
      </svg>
      <ol class="transcript">
        {rows.map((row) => (
          <li>{`${seconds(row.at)}: ${describe(row, recording)}`}</li>
        ))}
      </ol>
    </>
  );
}

function describe({ kind, flights, notes }: Row, recording: Recording): string {
  if (kind === "note") return notes.map(({ node, text }) => `${node}: ${text}`).join(", ");
  if (kind === "send") return flights.map((flight) => sentenceOf(flight, recording)).join(" ");
  const flight = flights[0]!;
  const label = labelOf(flight, recording);
  return t("sequence-arrival", { from: flight.from, to: flight.to, label });
}

/** A lifeline is thick while its node leads, and dotted while it is not running. */
function Lifeline(props: { node: string; x: number; rows: Row[]; height: number }) {
  const { node, x, rows, height } = props;
  const parts = [{ y: 0, look: "running" }];
  for (const { notes, y } of rows) {
    const state = notes.find((note) => note.node === node && isState(note));
    if (state) parts.push({ y, look: state.look });
  }
  return parts.map(({ y, look }, index) => (
    <path class={`lifeline as-${look}`} d={`M${x} ${y}V${parts[index + 1]?.y ?? height}`} />
  ));
}

/** The pauses, and the time of each row that has space for it, unless it repeats the one above. */
function Times({ rows, width }: { rows: Row[]; width: number }) {
  const labelled = rows.filter((row, index) => row.y - (rows[index - 1]?.y ?? 0) >= TEXT);
  const times = labelled.map((row) => seconds(row.at));
  return labelled.map(({ y, pause }, index) => (
    <>
      {pause && (
        <g class="pause">
          <path d={`M${MARGIN} ${pause.y}H${width}`} />
          <text x={MARGIN - 4} y={pause.y + 3}>
            +{(pause.length / 1e6).toFixed(1)} s
          </text>
        </g>
      )}
      {times[index] !== times[index - 1] && (
        <text class="time" x={MARGIN - 4} y={y - 2}>
          {times[index]}
        </text>
      )}
    </>
  ));
}

/** The shapes at the end of an arrow that points to the right. */
const TIPS = {
  arrived: "M-2 0l-7 -3v6z",
  underway: "M0 0a2.5 2.5 0 1 0 0 -0.1z",
  dropped: "M-4 -4l8 8m0 -8l-8 8",
  waiting: "M1 -5v10m4 0v-10",
};

function tipOf(flight: Flight, hasArrived: boolean): keyof typeof TIPS {
  if (hasArrived) return "arrived";
  if (flight.hold || flight.fate === "waits") return "waiting";
  return isDelivered(flight) ? "underway" : "dropped";
}

interface ArrowProps {
  flight: Flight;
  x: (node: string) => number;
  y: number;
  arrivalY?: number;
}

function Arrow({ flight, x, y, arrivalY }: ArrowProps) {
  const tip = tipOf(flight, arrivalY !== undefined);
  const start = x(flight.from);
  const target = x(flight.to);
  // A message that has not arrived stops short of its receiver.
  const endX = tip === "arrived" ? target : target - 16 * Math.sign(target - start);
  const endY = arrivalY ?? y + 3;
  const angle = (Math.atan2(endY - y, endX - start) * 180) / Math.PI;
  return (
    <g class={`arrow is-${flight.purpose} is-${flight.kind}`}>
      <path class={flight.is_answer ? "response" : ""} d={`M${start} ${y}L${endX} ${endY}`} />
      <path class={tip} d={TIPS[tip]} transform={`translate(${endX} ${endY}) rotate(${angle})`} />
    </g>
  );
}

interface LabelProps {
  row: Row;
  x: (node: string) => number;
  width: number;
  recording: Recording;
}

/** The label of a message or a broadcast, next to its sender on each side that has an arrow. */
function Label({ row, x, width, recording }: LabelProps) {
  const flight = row.flights[0]!;
  const start = x(flight.from);
  const sides = new Set(row.flights.map(({ to }) => Math.sign(x(to) - start)));
  return [...sides].map((side) => (
    <text
      class={`arrow is-${flight.purpose} is-${flight.kind}`}
      x={start + 7 * side}
      y={row.y - 4}
      text-anchor={side > 0 ? "start" : "end"}
    >
      <title>{describe(row, recording)}</title>
      {fit(labelOf(flight, recording), (side > 0 ? width - start : start - MARGIN) - 7)}
    </text>
  ));
}

function Tag({ note, x, y, right }: { note: Note; x: number; y: number; right: number }) {
  const text = fit(note.look === "commit" ? `✓ ${note.text}` : note.text, right - MARGIN - 14);
  const width = textWidth(text) + 12;
  const left = Math.min(Math.max(x - width / 2, MARGIN), right - width - 1);
  return (
    <g class={`note as-${note.look}`}>
      <rect x={left} y={y - 14} width={width} height={17} rx={isState(note) ? 8.5 : 2} />
      <text x={left + 6} y={y - 1.5}>
        {text}
      </text>
    </g>
  );
}

type Choice = "elections" | "writes" | "everything";

const choice = signal<Choice>("everything");

/** The tab that shows the messages around the cursor. */
export function SequencePanel({ report, traffic }: { report: Report; traffic: Traffic }) {
  const recorded = [...new Set(traffic.types.map((type) => type.purpose))];
  const purposes: Record<Choice, Purpose[]> = {
    elections: ["votes"],
    writes: ["writes", "quorum", "replication"],
    everything: recorded,
  };
  // The messages of guests have no known purpose.
  const hasChoice = report.recording.servers.length > 0;
  return (
    <section class="sequence-panel" aria-label={t("tab-sequence")}>
      <div class="tools">
        {hasChoice && (
          <div class="segments">
            {(Object.keys(purposes) as Choice[]).map((name) => (
              <button aria-pressed={choice.value === name} onClick={() => (choice.value = name)}>
                {t(`sequence-${name}`)}
              </button>
            ))}
          </div>
        )}
        <Coverage traffic={traffic} />
      </div>
      <Sequence
        report={report}
        from={traffic.from}
        to={traffic.until}
        show={hasChoice ? purposes[choice.value] : recorded}
        nodes={selectedNode.value ? [selectedNode.value] : []}
        until={horizon}
      />
    </section>
  );
}

/** Says which messages are missing, if any. */
function Coverage({ traffic: { from, until, spacing } }: { traffic: Traffic }) {
  if (cursor.value < from || cursor.value > until) {
    return (
      <p class="quiet">
        {t("sequence-not-recorded", { from: seconds(from), until: seconds(until) })}
        <button class="plain" onClick={() => goTo(from)}>
          {t("sequence-go-there")}
        </button>
      </p>
    );
  }
  if (spacing === 0 || choice.value === "elections")
    return <p class="quiet">{t("sequence-key")}</p>;
  return <p class="quiet">{t("sequence-sampled", { time: seconds(spacing, 0) })}</p>;
}
