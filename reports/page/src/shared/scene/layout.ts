// Lays out the nodes: rows by node type, and columns by zone and by side of a network partition.

import type { Recording } from "../report";
import type { Node } from "./nodes";

/** The minimum and maximum width of one node's slot, and that of a client in a flat layout. */
const SLOT = { narrowest: 104, widest: 210, client: 170 };
/** The space reserved for messages on the side of a node opposite its labels. */
const OPEN = { servers: 62, brokers: 70, clients: 56 };
export const RADIUS = { servers: 24, brokers: 24, clients: 17 };
/** The distance from the edge of a node to its logs, and between consecutive logs. */
export const TEXT_HEIGHT = 63;
export const LOG_HEIGHT = 19;
const NAME_HEIGHT = 20;
const GAP = { zones: 8, sides: 30 };
/** The offset that separates the two directions of a link. */
const APART = 26;
const HEADING = 22;
/** The minimum column width for arranging servers in a circle. */
const CIRCLE_WIDTH = 300;
/** A diagram that is too tall is scaled by this factor until it fits, or reaches `ZOOM_MIN`. */
const ZOOM_STEP = 0.95;
const ZOOM_MIN = 0.4;
/** A flat layout needs its width for more nodes per row. */
const FLAT_ZOOM_MAX = 1.2;

export interface Point {
  x: number;
  y: number;
}

export interface Place extends Point {
  /** The maximum width of the node's labels. */
  room: number;
  /** Whether the labels are above the node, clear of its messages. */
  isUpper: boolean;
}

export interface Layout {
  places: Map<string, Place>;
  zones: { name: string; x: number; width: number }[];
  zonesEnd: number;
  /** The x coordinates of the lines that mark network partitions. */
  tears: number[];
  height: number;
}

export type IsCut = (from: Node, to: Node) => boolean;

export function cutsAt(recording: Recording, time: number): IsCut {
  const open = recording.cuts.filter(
    (cut) => cut.at <= time && (time < cut.until || cut.until === recording.end),
  );
  const pairs = new Set(open.map((cut) => `${cut.from} ${cut.to}`));
  return (from, to) => pairs.size > 0 && pairs.has(`${from.host} ${to.host}`);
}

/**
 * Assigns each node to a side of the network partition. Servers and brokers share a side if a path
 * of links connects them.
 */
export function sidesOf(nodes: Node[], isCut: IsCut): Map<string, number> {
  const isLinked = (a: Node, b: Node) => !isCut(a, b) || !isCut(b, a);
  const servers = nodes.filter((node) => node.tier !== "clients");
  const sides = new Map<string, number>();
  let count = 0;
  for (const first of servers) {
    if (sides.has(first.id)) continue;
    sides.set(first.id, count);
    for (const open = [first]; open.length > 0;) {
      const next = open.pop()!;
      const linked = servers.filter((node) => !sides.has(node.id) && isLinked(next, node));
      linked.forEach((node) => sides.set(node.id, count));
      open.push(...linked);
    }
    count += 1;
  }
  // A client is drawn on the side where it can reach the most nodes.
  for (const client of nodes.filter((node) => node.tier === "clients")) {
    const reached = Array.from({ length: count }, () => 0);
    servers
      .filter((node) => isLinked(client, node))
      .forEach((node) => reached[sides.get(node.id)!]!++);
    sides.set(client.id, Math.max(0, reached.indexOf(Math.max(...reached))));
  }
  return sides;
}

interface Column {
  side: number;
  zone: string;
  nodes: Node[];
  x: number;
  width: number;
}

function columnsOf(recording: Recording, nodes: Node[], sides: Map<string, number>, width: number) {
  const zones = new Map(
    recording.zones.flatMap(([zone, names]) => names.map((name) => [name, zone])),
  );
  const group = (usesSides: boolean, usesZones: boolean) => {
    const columns: Column[] = [];
    for (const node of nodes.filter((node) => node.tier !== "clients")) {
      const side = usesSides ? sides.get(node.id)! : 0;
      const zone = (usesZones && zones.get(node.id)) || "";
      let column = columns.find((column) => column.side === side && column.zone === zone);
      if (!column) columns.push((column = { side, zone, nodes: [], x: 0, width: 0 }));
      column.nodes.push(node);
    }
    return columns.sort((a, b) => a.side - b.side || a.zone.localeCompare(b.zone));
  };
  // On a narrow screen, drop the grouping by zone first, and then the grouping by side.
  const fits = (columns: Column[]) => columns.length * SLOT.narrowest <= width;
  const columns = [group(true, true), group(true, false)].find(fits) ?? group(false, false);

  const gapBefore = (index: number) =>
    index === 0 ? 0 : columns[index - 1]!.side === columns[index]!.side ? GAP.zones : GAP.sides;
  const gaps = columns.reduce((sum, _, index) => sum + gapBefore(index), 0);
  const weights = columns.map((column) =>
    Math.max(...["servers", "brokers"].map((tier) => inTier(column.nodes, tier).length)),
  );
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const least = Math.min(SLOT.narrowest, (width - gaps) / columns.length);
  const even = (width - gaps) / total >= least;
  const spare = width - gaps - columns.length * least;
  let x = 0;
  for (const [index, column] of columns.entries()) {
    const weight = weights[index]!;
    column.x = x + gapBefore(index);
    column.width = even ? ((width - gaps) * weight) / total : least + (spare * weight) / total;
    x = column.x + column.width;
  }
  return columns;
}

export function textHeightOf({ isScenery, logs }: Node): number {
  return isScenery ? NAME_HEIGHT : TEXT_HEIGHT + LOG_HEIGHT * logs.length;
}

function inTier(nodes: Node[], tier: string): Node[] {
  return nodes.filter((node) => node.tier === tier);
}

/** Finds the largest scale at which the diagram fits. Small text is worse than a flat layout. */
export function fitLayout(
  recording: Recording,
  nodes: Node[],
  isCut: IsCut,
  { width, heightLimit, zoomMax }: { width: number; heightLimit: number; zoomMax: number },
): { layout: Layout; zoom: number } {
  const largest = (isFlat: boolean, limit: number) => {
    for (let zoom = limit; ; zoom *= ZOOM_STEP) {
      const layout = layoutOf(recording, nodes, isCut, width / zoom, isFlat);
      if (layout.height * zoom <= heightLimit || zoom < ZOOM_MIN) return { layout, zoom };
    }
  };
  const usual = largest(false, zoomMax);
  if (usual.zoom >= Math.min(1, zoomMax)) return usual;
  const flat = largest(true, Math.min(zoomMax, FLAT_ZOOM_MAX));
  return flat.zoom > usual.zoom ? flat : usual;
}

/** A flat layout has no circles, and has a few clients next to the last row instead of below it. */
function layoutOf(
  recording: Recording,
  nodes: Node[],
  isCut: IsCut,
  width: number,
  isFlat: boolean,
): Layout {
  const sides = sidesOf(nodes, isCut);
  const clients = inTier(nodes, "clients");
  const onLeft = clients.filter((client) => sides.get(client.id) === 0);
  const onRight = clients.filter((client) => sides.get(client.id) !== 0);
  const hasClientsBeside =
    isFlat && Math.max(...sides.values()) <= 1 && clients.length * SLOT.client <= width / 2;
  const leftWidth = hasClientsBeside ? onLeft.length * SLOT.client : 0;
  const rightWidth = hasClientsBeside ? onRight.length * SLOT.client : 0;
  const columns = columnsOf(recording, nodes, sides, width - leftWidth - rightWidth);
  for (const column of columns) column.x += leftWidth;
  const places: Layout["places"] = new Map();
  /** The distance from the centre of a node to the end of its logs. */
  const textOf = (row: Node[]) => RADIUS[row[0]!.tier] + Math.max(...row.map(textHeightOf));

  /** Places nodes in rows, and returns the y coordinate below the last row. */
  const placeInRows = (all: Node[], x: number, room: number, top: number): number => {
    const rows = Math.ceil(all.length / Math.max(1, Math.floor(room / SLOT.narrowest)));
    const perRow = Math.ceil(all.length / rows);
    const slot = Math.min(SLOT.widest, room / perRow);
    for (let first = 0; first < all.length; first += perRow) {
      const row = all.slice(first, first + perRow);
      const { tier } = row[0]!;
      const isUpper =
        tier === "servers" && first === 0 && (rows > 1 || recording.brokers.length > 0);
      const left = x + (room - row.length * slot) / 2;
      const y = top + (isUpper ? textOf(row) + 6 : OPEN[tier]);
      for (const [at, { id }] of row.entries()) {
        places.set(id, { x: left + (at + 0.5) * slot, y, room: slot, isUpper });
      }
      top += textOf(row) + OPEN[tier];
    }
    return top;
  };
  const placeInCircle = (all: Node[], x: number, room: number, top: number): number => {
    const across = Math.min(room / 2 - 62, 130 + 20 * all.length);
    const down = (room > 2 * CIRCLE_WIDTH ? 74 : 50) + (all.length > 5 ? 70 : 11 * all.length);
    // With an even number of servers, two share the top position.
    const angles = all.map((_, at) => (Math.PI * (2 * at - 1 + (all.length % 2))) / all.length);
    const y = (angle: number) =>
      top + textOf(all) + down * (Math.cos(angles[0]!) - Math.cos(angle));
    for (const [index, angle] of angles.entries()) {
      const place = { x: x + room / 2 + across * Math.sin(angle), y: y(angle) };
      places.set(all[index]!.id, {
        ...place,
        room: Math.min(across, 160),
        isUpper: Math.cos(angle) > 0.1,
      });
    }
    return Math.max(...angles.map(y)) + textOf(all);
  };

  const hasZones = columns.some((column) => column.zone);
  let top = hasZones ? HEADING : 0;
  // Servers that share no zone with a broker are drawn next to the brokers, not above them.
  const isBeside =
    hasZones && columns.every(({ nodes }) => nodes.every((node) => node.tier === nodes[0]!.tier));
  for (const tier of ["servers", "brokers"]) {
    const start = isBeside ? HEADING : top;
    const bottoms = columns.map(({ nodes, x, width }) => {
      const all = inTier(nodes, tier);
      const isRound =
        !isFlat &&
        !hasZones &&
        recording.brokers.length === 0 &&
        all.length >= 3 &&
        all.length <= 7;
      const needed = CIRCLE_WIDTH + (all.length > 5 ? 120 : 0);
      return (isRound && width >= needed ? placeInCircle : placeInRows)(all, x, width, start);
    });
    top = Math.max(top, ...bottoms);
  }
  if (hasZones) top += GAP.zones + 4;
  const zonesEnd = top;
  const spans = [...new Set(columns.map((column) => column.side))].map((side) => {
    const own = columns.filter((column) => column.side === side);
    return { side, x: own[0]!.x, end: own.at(-1)!.x + own.at(-1)!.width };
  });
  if (hasClientsBeside) {
    const lastRow = Math.max(...[...places.values()].map((place) => place.y)) - OPEN.clients;
    placeInRows(onLeft, 0, leftWidth, lastRow);
    placeInRows(onRight, width - rightWidth, rightWidth, lastRow);
  } else {
    for (const { side, x, end } of spans) {
      const own = clients.filter((node) => spans.length === 1 || sides.get(node.id) === side);
      top = Math.max(top, placeInRows(own, x, end - x, zonesEnd));
    }
  }
  return {
    places,
    zones: columns
      .filter((column) => column.zone)
      .map(({ zone, x, width }) => ({ name: zone, x, width })),
    zonesEnd,
    tears: spans.slice(1).map(({ x }) => x - GAP.sides / 2),
    height: top,
  };
}

/**
 * The path between two nodes, as a quadratic curve. The two directions do not overlap. Within a
 * row, the path passes intermediate nodes on the side opposite their labels.
 */
export function wayBetween(from: Place, to: Place) {
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const length = Math.hypot(dx, dy) || 1;
  const passesOthers = length > 1.5 * from.room;
  const arc = Math.abs(dy) < 1 ? (passesOthers ? 84 : 22) : 0;
  const lift = from.isUpper ? -arc : arc;
  const bend = {
    x: (from.x + to.x) / 2 - (dy / length) * APART,
    y: (from.y + to.y) / 2 + (dx / length) * APART - lift,
  };
  const edge = (node: Point): Point => {
    const part = (RADIUS.servers + 12) / (Math.hypot(bend.x - node.x, bend.y - node.y) || 1);
    return { x: node.x + (bend.x - node.x) * part, y: node.y + (bend.y - node.y) * part };
  };
  const [start, end] = [edge(from), edge(to)];
  return {
    path: `M${start.x} ${start.y}Q${bend.x} ${bend.y} ${end.x} ${end.y}`,
    at: (part: number) => pointOnCurve(start, bend, end, part),
  };
}

/** The point at the fraction `part` of a quadratic curve. */
export function pointOnCurve(start: Point, control: Point, end: Point, part: number): Point {
  const along = (key: "x" | "y") =>
    (1 - part) ** 2 * start[key] + 2 * part * (1 - part) * control[key] + part ** 2 * end[key];
  return { x: along("x"), y: along("y") };
}
