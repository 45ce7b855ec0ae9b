// The animated cluster diagram: nodes with their timers and logs, and the messages between them.

import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";

import { asButton } from "../keys";
import { t } from "../language";
import { fit, textWidth } from "../measure";
import { prefersReducedMotion, scene } from "../playback";
import { brokerColour, grouped, type Report, type Recording } from "../report";
import { isForLearners } from "../sentence";
import { cursor } from "../state";
import { steppedFlights } from "../stepping";
import { bandsAt, type Band } from "./bands";
import type { Flight } from "./flights";
import { HeldMessages } from "./held";
import { linesOf } from "./labels";
import {
  cutsAt,
  fitLayout,
  LOG_HEIGHT,
  RADIUS,
  TEXT_HEIGHT,
  textHeightOf,
  wayBetween,
} from "./layout";
import type { IsCut, Layout, Place, Point } from "./layout";
import { CELLS, nodesAt, type Log, type Node } from "./nodes";
import type { Pace, ShownFlight } from "./pace";
import { labelOf, sentenceOf } from "./words";

/** How long the marker for a dropped message stays visible, in ms. */
const LINGER = 600;
/** Labels are hidden if more than this many messages are in slow motion. */
const LABELS_MAX = 5;
/** Labels are stacked for messages sent on the same link within this many ms. */
const TOGETHER = 250;
/** If more than this many links are blocked, they are drawn only for the selected node. */
const CUTS_MAX = 24;

/** The selection and the handlers that make nodes and links clickable. */
export interface Hands {
  selected: string;
  onNode: (id: string) => void;
  onLink?: (from: string, to: string, isCut: boolean) => void;
  onMessage?: (flight: Flight) => void;
}

interface PictureProps {
  report: Report;
  pace: Pace;
  width: number;
  heightLimit: number;
  /** The scale factor for the whole diagram, unless that would exceed `heightLimit`. */
  zoomMax: number;
  hidesLogs?: boolean;
  hands?: Hands;
  /** The nodes that are stuck, and what a click on one does besides `hands`. */
  waiting: string[];
  onWaiting: (id: string) => void;
  onMessage: (flight: Flight) => void;
}

export function Picture(props: PictureProps) {
  const { report, pace, width, heightLimit, zoomMax, hidesLogs, hands, onMessage } = props;
  const { recording } = report;
  const time = cursor.value;
  const screen = pace.screenAt(time);
  // The picture rests at both ends of a lesson step, where a frozen message would be a stray dot.
  const isResting = scene.value && (time <= scene.value.from || time >= scene.value.to);
  const flights =
    steppedFlights(recording, screen) ?? (isResting ? [] : pace.flightsAt(screen, LINGER));
  const featured = flights.filter((shown) => shown.isFeatured).map((shown) => shown.flight);
  const nodes = nodesAt(report, time, {
    isLesson: isForLearners.value,
    since: scene.value?.from,
    featured,
    purposes: scene.value?.show ?? [],
  });
  if (hidesLogs) for (const node of nodes) node.logs = [];
  const isCut = cutsAt(recording, time);
  const { layout, zoom } = fitLayout(recording, nodes, isCut, { width, heightLimit, zoomMax });
  const places = useGlide(layout.places);
  // Never shrink the diagram, so that the content below it does not jump.
  const tallest = useRef({ width, height: 0 });
  const kept =
    tallest.current.width === width && heightLimit === Infinity ? tallest.current.height : 0;
  const { height } = (tallest.current = { width, height: Math.max(kept, layout.height) });
  const bands = bandsAt(recording, time, places);
  const description = [...nodes.map(describe), ...bands.map((band) => band.label)].join("; ");
  const buttons = hands ? [...places.values()] : [];
  const clickOf = ({ id }: Node): (() => void) | undefined => {
    const isWaiting = props.waiting.includes(id);
    if (!hands && !isWaiting) return undefined;
    return () => {
      if (isWaiting) props.onWaiting(id);
      hands?.onNode(id);
    };
  };
  const moving = flights.filter((shown) => shown.isFeatured && screen < shown.end).length;
  return (
    <svg
      class="picture"
      width={width}
      height={height * zoom}
      viewBox={`0 0 ${width / zoom} ${height}`}
      role={hands || nodes.some(clickOf) ? "group" : "img"}
      aria-label={hands ? undefined : description}
    >
      {layout.zones.map(({ name, x, width }) => (
        <g class="zone">
          <rect x={x} y={0} width={width} height={layout.zonesEnd} rx={14} />
          <text x={x + 12} y={19}>
            {fit(t("picture-zone", { zone: name }), width - 20)}
          </text>
        </g>
      ))}
      {layout.tears.map((x) => (
        <path class="tear" d={zigzag(x, layout.height)} />
      ))}
      {bands.map((band) => (
        <BandView band={band} />
      ))}
      {nodes.map((node) => (
        <NodeView
          key={node.id}
          node={node}
          place={places.get(node.id)!}
          isSelected={hands && hands.selected === node.id}
          onClick={clickOf(node)}
        />
      ))}
      {bands.map((band) => (
        <BandLabel band={band} edges={[0, ...layout.tears, width / zoom]} />
      ))}
      <Links nodes={nodes} places={places} tears={layout.tears} isCut={isCut} hands={hands} />
      <HeldMessages recording={recording} places={places} />
      {flights.map((shown) => {
        const [from, to] = [places.get(shown.flight.from), places.get(shown.flight.to)];
        const isBeside = ({ flight, start, isFeatured }: ShownFlight) =>
          isFeatured &&
          flight.index < shown.flight.index &&
          flight.from === shown.flight.from &&
          flight.to === shown.flight.to &&
          shown.start - start < TOGETHER;
        const rank = shown.isFeatured ? flights.filter(isBeside).length : 0;
        const props = { shown, screen, rank, recording, tears: layout.tears, buttons, onMessage };
        const hasLabel = shown.isFeatured && (moving <= LABELS_MAX || shown.flight.start === time);
        const key = shown.flight.index;
        return (
          from && to && <Message key={key} from={from} to={to} hasLabel={hasLabel} {...props} />
        );
      })}
    </svg>
  );
}

export function describe({ id, role, note, look }: Node): string {
  const text = look === "down" ? t("state-down") : [role, note].filter(Boolean).join(", ");
  return `${id}: ${text}`;
}

function zigzag(x: number, height: number): string {
  return `M${x - 4} 2${"l8 11l-8 11".repeat(Math.floor(height / 22))}`;
}

/** Animates nodes towards their target positions instead of letting them jump. */
function useGlide(targets: Layout["places"]): Layout["places"] {
  const last = useRef<Layout["places"]>(new Map());
  const frame = useSignal(0);
  const places: Layout["places"] = new Map();
  let isMoving = false;
  for (const [id, target] of targets) {
    const { x, y } = last.current.get(id) ?? target;
    const hasArrived = Math.hypot(target.x - x, target.y - y) < 0.5 || prefersReducedMotion();
    const next = { ...target, x: x + (target.x - x) * 0.16, y: y + (target.y - y) * 0.16 };
    places.set(id, hasArrived ? target : next);
    isMoving ||= !hasArrived;
  }
  last.current = places;
  const count = frame.value;
  useEffect(() => {
    if (isMoving) frame.value = count + 1;
  });
  return places;
}

function BandView({ band }: { band: Band }) {
  return (
    <g class={`voter-band ${band.isMajority ? "" : "is-minority"}`}>
      <path d={band.path} />
      {band.members.map(({ x, y }) => (
        <circle cx={x} cy={y} r={RADIUS.servers + 12} />
      ))}
    </g>
  );
}

/** The label is opposite the leader's own labels, and crosses none of the vertical `edges`. */
function BandLabel({ band, edges }: { band: Band; edges: number[] }) {
  const { leader, label, isMajority } = band;
  const margin = pillWidth(label) / 2 + 6;
  const left = Math.max(...edges.filter((edge) => edge <= leader.x));
  const right = Math.min(...edges.filter((edge) => edge > leader.x));
  const x = Math.max(left + margin, Math.min(leader.x, right - margin));
  const y = leader.y + (leader.isUpper ? 1 : -1) * (RADIUS.servers + 23);
  return <Pill look={`band-label ${isMajority ? "" : "is-minority"}`} at={{ x, y }} text={label} />;
}

interface NodeProps {
  node: Node;
  place: Place;
  isSelected?: boolean;
  onClick?: () => void;
}

function NodeView({ node, place, isSelected, onClick }: NodeProps) {
  const { id, tier, look, timer, count } = node;
  const radius = RADIUS[tier];
  const ring = radius + 7;
  const room = place.room - 6;
  const isAlarming = timer?.isAlarming || node.isNoteAlarming;
  const [first, second] = linesOf(node, room + 4);
  const textHeight = textHeightOf(node);
  return (
    <g
      class={`node ${tier} is-${look} ${node.broker === undefined ? "" : brokerColour(node.broker)}`}
      transform={`translate(${place.x} ${place.y})`}
      aria-pressed={isSelected}
      {...(onClick && asButton(undefined, onClick))}
    >
      {onClick && <title>{describe(node)}</title>}
      {onClick && (
        <rect
          class="target"
          x={-ring}
          y={place.isUpper ? -ring - textHeight : 0}
          width={2 * ring}
          height={ring + textHeight}
        />
      )}
      {scene.value?.about.includes(id) && <circle class="highlight" r={ring + 4} />}
      <circle class="target" r={ring + 3} />
      {timer && <circle class="track" r={ring} />}
      {timer && (
        <circle
          class={`timer ${timer.isAlarming ? "alarming" : ""}`}
          r={ring}
          pathLength={1}
          stroke-dasharray={`${timer.left} 1`}
          transform="rotate(-90)"
        />
      )}
      <Body node={node} />
      <text class="mark" y={6}>
        {look === "down" ? "✕" : look === "paused" ? "❙❙" : node.mark}
      </text>
      <g transform={`translate(0 ${place.isUpper ? -radius - textHeight - 15 : radius})`}>
        <text class="title" y={24}>
          {fit(id, room / 1.12)}
        </text>
        {!node.isScenery && <text y={39}>{fit(first, room + 4)}</text>}
        {count ? (
          <Pill
            look={`count ${count.isEnough ? "enough" : ""}`}
            at={{ x: 0, y: 53 }}
            text={countText(count, place.room)}
          />
        ) : (
          <text class={isAlarming ? "alarming" : ""} y={55}>
            {fit(second, room + 4)}
          </text>
        )}
        {node.logs.map((log, index) => (
          <LogView log={log} y={TEXT_HEIGHT + 4 + index * LOG_HEIGHT} room={room} />
        ))}
      </g>
    </g>
  );
}

/** A broker is a square, a KRaft controller a diamond, and a ZooKeeper server a hexagon. */
function Body({ node: { tier, isController, isGuest } }: { node: Node }) {
  if (tier === "clients" || isGuest) return <circle class="body" r={RADIUS[tier]} />;
  if (tier === "brokers")
    return <rect class="body" x={-20} y={-20} width={40} height={40} rx={6} />;
  const path = isController ? "M0 -26L26 0L0 26L-26 0z" : "M0 -25l22 12.5v25L0 25l-22 -12.5v-25z";
  return <path class="body" d={path} stroke-linejoin="round" />;
}

function countText({ text, part, whole, isEnough }: NonNullable<Node["count"]>, room: number) {
  const fitting =
    textWidth(text) + 12 <= room ? text : t("cluster-up", { up: part, voters: whole });
  return isEnough ? `✓ ${fitting}` : fitting;
}

function LogView({ log, y, room }: { log: Log; y: number; room: number }) {
  const step = Math.min(12, (room - 20) / CELLS);
  const left = (-step * CELLS) / 2;
  const before = log.name ?? (log.first > 0 && log.lacks === undefined && "…");
  const hasWatermark = log.watermark >= 0 && log.end > 0 && log.lacks === undefined;
  return (
    <g class="log" transform={`translate(${left} ${y})`}>
      {before && (
        <text x={-7} y={10.5}>
          {before}
        </text>
      )}
      {log.lacks !== undefined && (
        <text x={(step * CELLS) / 2} y={10.5}>
          {t(room < 130 ? "picture-behind" : "picture-entries-behind", {
            count: grouped(log.lacks),
          })}
        </text>
      )}
      {log.cells.map((cell, index) => {
        if (log.lacks !== undefined) return null;
        const isEntry = typeof cell === "object";
        const colour = isEntry && cell.broker !== undefined ? brokerColour(cell.broker) : "";
        const look = isEntry ? (cell.isCommitted ? "committed" : "written") : (cell ?? "empty");
        const [x, width] = [index * step + 1.25, step - 2.5];
        if (isEntry && cell.marker) {
          return (
            <text class="marker" x={x + width / 2} y={11}>
              {cell.marker}
            </text>
          );
        }
        return <rect class={`cell is-${look} ${colour}`} x={x} width={width} height={13} rx={2} />;
      })}
      {hasWatermark && <path class="watermark" d={`M${log.watermark * step} -2.5v18`} />}
    </g>
  );
}

function pillWidth(text: string): number {
  return textWidth(text) * 1.06 + 16;
}

function Pill({ look, at, text }: { look: string; at: Point; text: string }) {
  const width = pillWidth(text);
  return (
    <g class={`pill ${look}`} transform={`translate(${at.x} ${at.y})`}>
      <rect x={-width / 2} y={-9.5} width={width} height={19} rx={9.5} />
      <text y={4.2}>{text}</text>
    </g>
  );
}

interface LinksProps {
  nodes: Node[];
  places: Layout["places"];
  tears: number[];
  isCut: IsCut;
  hands?: Hands;
}

/**
 * Draws the blocked links that no network partition line already shows. If a node is selected,
 * draws all of that node's links instead.
 */
function Links({ nodes, places, tears, isCut, hands }: LinksProps) {
  const onLink = hands?.onLink;
  const selected = onLink && nodes.find((node) => node.id === hands.selected);
  const links = (selected ? [selected] : nodes).flatMap((from) =>
    nodes.flatMap((to) => {
      const isShown = selected
        ? to.host !== from.host
        : isCut(from, to) &&
          (!isCut(to, from) || from.host < to.host) &&
          tearBetween(places.get(from.id)!, places.get(to.id)!, tears) === undefined;
      return isShown ? [{ from, to }] : [];
    }),
  );
  if (!selected && links.length > CUTS_MAX) return null;
  return links.map(({ from, to }) => {
    const way = wayBetween(places.get(from.id)!, places.get(to.id)!);
    const cut = isCut(from, to);
    const label = t(cut ? "live-heal-link" : "live-block-link", { from: from.id, to: to.id });
    const hasArrow = selected !== undefined || !isCut(to, from);
    const [tip, before, middle] = [way.at(0.93), way.at(0.9), way.at(0.5)];
    const angle = (Math.atan2(tip.y - before.y, tip.x - before.x) * 180) / Math.PI;
    const button = onLink && asButton(label, () => onLink(from.id, to.id, cut));
    return (
      <g key={`${from.id} ${to.id}`} class={`link ${cut ? "cut" : ""}`} {...button}>
        {onLink && <title>{label}</title>}
        {onLink && !hasArrow && <path class="target" d={way.path} />}
        <path d={way.path} />
        {cut && <Cross at={middle} />}
        {hasArrow && (
          <g transform={`translate(${tip.x} ${tip.y}) rotate(${angle})`}>
            {onLink && <circle r={10} />}
            <path class="cross" d="M-2 -4l4 4l-4 4" />
          </g>
        )}
      </g>
    );
  });
}

function Cross({ at }: { at: Point }) {
  return <path class="cross" d={`M${at.x - 5} ${at.y - 5}l10 10m0 -10l-10 10`} />;
}

/** The fraction of the path at which it first crosses a network partition line. */
function tearBetween(from: Point, to: Point, tears: number[]): number | undefined {
  const parts = tears.map((x) => (x - from.x) / (to.x - from.x));
  return parts.filter((part) => part > 0 && part < 1).sort()[0];
}

interface MessageProps {
  shown: ShownFlight;
  screen: number;
  from: Place;
  to: Place;
  tears: number[];
  hasLabel: boolean;
  /** The number of concurrent messages on the same link whose labels are stacked above this one. */
  rank: number;
  recording: Recording;
  /** The centres of the nodes that can be clicked. */
  buttons: { x: number; y: number }[];
  onMessage: (flight: Flight) => void;
}

/** A message within this distance of a clickable node lets clicks through to the node. */
const NODE_REACH = 56;

function Message(props: MessageProps) {
  const { shown, screen, from, to, tears, hasLabel, rank, recording, onMessage } = props;
  const { flight, start, end, isFeatured } = shown;
  const way = wayBetween(from, to);
  const reach = flight.fate === "cut" ? (tearBetween(from, to, tears) ?? 0.5) : 1;
  const at = way.at(reach * Math.min(1, (screen - start) / (end - start)));
  if (screen >= end) {
    const isLost = flight.fate === "cut" || flight.fate === "unheard";
    const opacity = (isFeatured ? 1 : 0.6) * (1 - (screen - end) / LINGER);
    return !isLost ? null : (
      <g class="lost-message" opacity={opacity}>
        <Cross at={at} />
      </g>
    );
  }
  const coversNode = props.buttons.some(({ x, y }) => Math.hypot(x - at.x, y - at.y) < NODE_REACH);
  const isRefusal = flight.kind === "refusal" || flight.kind === "no";
  const look = `is-${isRefusal ? "refusal" : flight.purpose} ${flight.is_answer ? "answer" : ""}`;
  return (
    <g
      class={`message ${look} ${isFeatured ? "featured" : ""}`}
      pointer-events={coversNode ? "none" : undefined}
      onPointerDown={() => onMessage(flight)}
    >
      <title>{sentenceOf(flight, recording)}</title>
      {isFeatured && <path class="way" d={way.path} />}
      <circle class="target" cx={at.x} cy={at.y} r={14} />
      {hasLabel ? (
        <Pill look="" at={{ x: at.x, y: at.y + 21 * rank }} text={labelOf(flight, recording)} />
      ) : (
        <circle class="dot" cx={at.x} cy={at.y} r={isFeatured ? 6 : 3.2} />
      )}
    </g>
  );
}
