// The cluster as a picture, and where a node's belief differs from the truth in ZooKeeper.

import { asButton } from "./keys";
import { tOn } from "./kraft";
import { t, translate } from "./language";
import { fit, textWidth, useWidth } from "./measure";
import { brokerColour, columnAt, grouped, lastBefore, seconds, valueAt } from "./report";
import type { Report, Story } from "./report";
import { cursor } from "./state";

const CARD = { width: 200, height: 50, gap: 12, narrowest: 92 };
/** The maximum number of lines between clients and brokers. */
const LINES_MAX = 8;
/** The maximum number of clients in a report. */
const CLIENTS_MAX = 9;
const ROW_GAP = 34;
/** The radius of the arrow at the end of a link, and how far a link leaves a card straight. */
const ARROW = 10;
const BEND = 24;
const HEADING = 22;

/** What the states of servers and brokers are called. */
const STATES: Record<string, string> = {
  leading: "leads",
  following: "follows",
  looking: "looks for a leader",
  synchronizing: "synchronises",
  starting: "starts",
  serving: "serves",
  stopping: "stops",
};

/** A server, broker or client, as it is drawn. */
interface Node {
  /** Its name in a scenario. */
  id: string;
  name: string;
  host: number;
  /** The name of its style. */
  look: string;
  text: string;
  /** Added to the text if there is room. */
  detail?: string;
  broker?: number;
  x: number;
  y: number;
  width: number;
}

interface Line {
  from: Node;
  to: Node;
  look: string;
  hasArrow?: boolean;
}

/** Makes nodes and links buttons. */
interface Hands {
  selected: string;
  onNode: (id: string) => void;
  onLink: (from: string, to: string, isCut: boolean, label: string) => void;
}

interface ClusterProps {
  report: Report;
  hands?: Hands;
}

export function Cluster(props: ClusterProps) {
  const [element, width] = useWidth<HTMLDivElement>();
  const notes = differences(props.report.story, cursor.value);
  return (
    <section class="cluster">
      <h3>{t("The cluster at {0}", seconds(cursor.value))}</h3>
      <div ref={element}>{width.value > 0 && <Picture {...props} width={width.value} />}</div>
      <ul class="notes">
        {notes.length === 0
          ? props.report.story.brokers.length > 0 && (
              <li class="quiet">{tOn(props.report.story, "All brokers agree with what ZooKeeper has recorded.")}</li>
            )
          : notes.slice(0, 5).map((note) => <li>{note}</li>)}
        {notes.length > 5 && (
          <li class="quiet">{t("and {0} more differences", notes.length - 5)}</li>
        )}
      </ul>
    </section>
  );
}

function Picture({ report, hands, width }: ClusterProps & { width: number }) {
  const { story } = report;
  const time = cursor.value;
  const sample = lastBefore(story.samples, time);
  let y = 0;
  const headings: { text: string; y: number; look: string }[] = [];
  const place = (nodes: Omit<Node, "x" | "y" | "width">[], heading: string, look = ""): Node[] => {
    if (nodes.length === 0) return [];
    headings.push({ text: heading, y: y + 12, look });
    y += HEADING;
    const longest = Math.max(...nodes.map((node) => textWidth(node.name))) * 1.15 + 24;
    const narrowest = Math.max(CARD.narrowest, Math.min(longest, width));
    const most = Math.max(1, Math.floor((width + CARD.gap) / (narrowest + CARD.gap)));
    const rows = Math.ceil(nodes.length / most);
    const inRow = Math.ceil(nodes.length / rows);
    const card = Math.min(
      Math.max(CARD.width, narrowest),
      (width - (inRow - 1) * CARD.gap) / inRow,
    );
    const placed = nodes.map((node, index) => ({
      ...node,
      x: (index % inRow) * (card + CARD.gap),
      y: y + Math.floor(index / inRow) * (CARD.height + 2 * ARROW),
      width: card,
    }));
    y += rows * (CARD.height + 2 * ARROW) - 2 * ARROW + ROW_GAP;
    return placed;
  };

  const [ensemble] = story.ensembles;
  const quorum = ensemble && valueAt(ensemble.state, time);
  const hasQuorum = quorum?.leader != null;
  const count = [quorum?.up ?? 0, quorum?.voters ?? 0];
  const leaders = story.servers.filter((one) => valueAt(one.state, time) === "leading").length;
  const servers = place(
    story.servers.map((server) => {
      const state = valueAt(server.state, time) ?? "down";
      const end = columnAt(server.zxid, sample);
      const detail = story.is_kraft ? `, offset ${end}` : `, 0x${end.toString(16)}`;
      return {
        id: server.name,
        name: server.name,
        host: server.host,
        look: lookOf(state),
        text: translate(STATES[state] ?? state),
        detail,
      };
    }),
    story.ensembles.length > 1
      ? t("ZooKeeper: separate ensembles")
      : hasQuorum
        ? tOn(story, "ZooKeeper: quorum, {0} of {1} up", ...count)
        : leaders > 1
          ? tOn(story, "ZooKeeper: {0} servers lead at once", leaders)
          : tOn(story, "ZooKeeper: no quorum, {0} of {1} up", ...count),
    hasQuorum || story.ensembles.length > 1 ? "" : "trouble",
  );
  const brokers = place(
    story.brokers.map((broker, index) => {
      const state = valueAt(broker.state, time) ?? "down";
      const controls = state !== "paused" && valueAt(broker.controller_epoch, time) != null;
      const led = story.partitions.filter((one) => valueAt(one.served_by, time) === broker.id);
      const leads =
        led.length === 1 ? t("leads {0}", led[0]!.name) : t("leads {0} partitions", led.length);
      const text =
        [controls && t("controller"), led.length > 0 && leads].filter(Boolean).join(", ") ||
        translate(STATES[state] ?? state);
      const look = controls ? "leads" : lookOf(state);
      return { id: broker.name, name: broker.name, host: broker.host, look, text, broker: index };
    }),
    t("Brokers"),
  );
  // The lanes of many clients are sorted, with the worst interruptions first.
  const rank = new Map(report.lanes.map((lane, index) => [lane.operation, index]));
  const running = story.clients
    .filter((client) => client.start <= time)
    .sort((one, other) => rank.get(one.operation)! - rank.get(other.operation)!);
  const started = hands ? running : running.slice(0, CLIENTS_MAX);
  const clients = place(
    started.map((client) => {
      const since = stoppedSince(report, client.operation, time);
      const done = grouped(columnAt(client.done, sample));
      const works = t(
        client.operation.startsWith("consume") ? "{0} read" : "{0} acknowledged",
        done,
      );
      const text = since === undefined ? works : t("waiting, {0} so far", seconds(time - since, 1));
      const look = since === undefined ? "client" : "client trouble";
      const { name } = report.lanes[rank.get(client.operation)!]!;
      return { id: client.name, name, host: client.host, look, text };
    }),
    started.length < running.length
      ? t("Clients: {0} of {1}", started.length, running.length)
      : t("Clients"),
  );

  const lines: Line[] = [];
  started.forEach((client, index) => {
    const isStopped = stoppedSince(report, client.operation, time) !== undefined;
    const receivers =
      client.sends.length > 0
        ? client.sends.map((one) => valueAt(one.to, time))
        : story.partitions
            .filter((one) => client.topic && one.name.startsWith(`${client.topic}-`))
            .map((one) => valueAt(one.state, time)?.leader);
    for (const leader of new Set(receivers)) {
      const to = brokers[story.brokers.findIndex((broker) => broker.id === leader)];
      if (to) lines.push({ from: clients[index]!, to, look: isStopped ? "broken" : "" });
    }
  });
  // So many lines would say nothing.
  if (lines.length > LINES_MAX) lines.length = 0;
  const all = [...servers, ...brokers, ...clients];
  const cuts = story.cuts.filter(
    (cut) => cut.at <= time && (time < cut.until || cut.until === story.end),
  );
  const isCut = (from: Node, to: Node) =>
    cuts.some((cut) => cut.from === from.host && cut.to === to.host);
  // A combined node has two cards, and its links end at that of the broker.
  const linked = [...new Map(all.map((node) => [node.id, node])).values()];
  // A selected node shows all of its own links, and no others.
  const selected = linked.find((node) => node.id === hands?.selected);
  const links = selected ? [] : lines.filter(({ from, to }) => !isCut(from, to));
  for (const from of selected ? [selected] : linked) {
    for (const to of linked.filter((node) => node.host !== from.host)) {
      const isOneWay = selected !== undefined || !isCut(to, from);
      if (isCut(from, to) ? isOneWay || from.host < to.host : selected) {
        links.push({ from, to, look: isCut(from, to) ? "cut" : "", hasArrow: isOneWay });
      }
    }
  }
  return (
    <svg
      class="nodes"
      width={width}
      height={y - ROW_GAP + 2}
      role={hands ? "group" : "img"}
      aria-label={hands ? undefined : all.map((node) => `${node.name}: ${node.text}`).join("; ")}
    >
      {links.map((line) => (
        <Link key={`${line.from.id} ${line.to.id}`} {...line} hands={hands} />
      ))}
      {headings.map(({ text, y, look }) => (
        <text class={`heading ${look}`} x={0} y={y}>
          {text}
        </text>
      ))}
      {all.map((node) => (
        <Card key={`${node.id} ${node.broker}`} {...node} hands={hands} />
      ))}
    </svg>
  );
}

function Card({
  id,
  name,
  look,
  text,
  detail = "",
  broker,
  x,
  y,
  width,
  hands,
}: Node & { hands?: Hands }) {
  const room = width - 22;
  const whole = textWidth(text + detail) <= room ? text + detail : text;
  const isDown = look === "down";
  return (
    <g
      class={`card ${look}`}
      aria-pressed={hands && hands.selected === id}
      {...(hands && asButton(`${name}: ${text}`, () => hands.onNode(id)))}
    >
      <rect x={x + 0.5} y={y + 0.5} width={width - 1} height={CARD.height - 1} rx={8} />
      {broker !== undefined && !isDown && (
        <rect
          class={`mark ${brokerColour(broker)}`}
          x={x + 8}
          y={y + 10}
          width={4}
          height={30}
          rx={2}
        />
      )}
      <text class="title" x={x + (broker === undefined ? 12 : 18)} y={y + 21}>
        {fit(name, room)}
      </text>
      <text x={x + (broker === undefined ? 12 : 18)} y={y + 38}>
        {fit(isDown ? `✕ ${t("down")}` : whole, room)}
      </text>
    </g>
  );
}

/** A line between two nodes: from edge to edge between rows, and an arc below one row. */
function Link({ from, to, look, hasArrow, hands }: Line & { hands?: Hands }) {
  // Lines end beside the middle, so that the two directions do not cover each other.
  const [startX, endX] = [
    from.x + from.width / 2,
    to.x + to.width * (!hasArrow ? 0.5 : from.y < to.y ? 0.65 : 0.85),
  ];
  // 1 is the lower edge of a card, and -1 the upper one.
  const [leaves, arrives] = [from.y <= to.y ? 1 : -1, from.y < to.y ? -1 : 1];
  const edge = (node: Node, side: number) => node.y + (side === 1 ? CARD.height : 0);
  const [startY, endY] = [edge(from, leaves), edge(to, arrives) + (hasArrow ? arrives * ARROW : 0)];
  const [outY, inY] = [startY + leaves * BEND, endY + arrives * BEND];
  const path = `M${startX} ${startY}C${startX} ${outY} ${endX} ${inY} ${endX} ${endY}`;
  const [middleX, middleY] = [(startX + endX) / 2, (startY + endY + 3 * (outY + inY)) / 8];
  const isCut = look === "cut";
  const label = t(
    isCut ? "Heal the link between {0} and {1}" : "Cut the link from {0} to {1}",
    from.id,
    to.id,
  );
  const button = hands && asButton(label, () => hands.onLink(from.id, to.id, isCut, label));
  return (
    <g class={`link ${look}`} {...button}>
      {hands && <title>{label}</title>}
      {hands && !hasArrow && <path class="target" d={path} />}
      <path d={path} />
      {look && <path class="cross" d={`M${middleX - 4} ${middleY - 4}l8 8m0 -8l-8 8`} />}
      {hasArrow && <circle cx={endX} cy={endY} r={ARROW} />}
      {hasArrow && (
        <path
          class="cross"
          d={`M${endX - 4} ${endY + 2 * arrives}l4 ${-4 * arrives}l4 ${4 * arrives}`}
        />
      )}
    </g>
  );
}

function lookOf(state: string): string {
  if (state === "leading" || state === "standalone") return "leads";
  if (state === "serving" || state === "following") return "follows";
  return state === "down" || state === "paused" ? state : "starting";
}

/** Since when a client is interrupted. */
export function stoppedSince(report: Report, operation: string, time: number): number | undefined {
  const lane = report.lanes.find((one) => one.operation === operation);
  const isOpen = (from: number, to: number) =>
    from <= time && (time < to || to === report.story.end);
  const looks = ["stopped", "unexpected"];
  return lane?.bars.find((bar) => looks.includes(bar.look) && isOpen(bar.from, bar.to))?.from;
}

/** Where what a node believes, or what ZooKeeper has recorded, is not true. */
function differences(story: Story, time: number): string[] {
  const notes: string[] = [];
  const nameOf = (id: number | null | undefined) =>
    story.brokers.find((broker) => broker.id === id)?.name ?? t("nobody");
  const states = story.brokers.map((broker) => valueAt(broker.state, time) ?? "down");
  const hasStarted = (broker: number) =>
    lastBefore(story.brokers[broker]!.registered.at, time) >= 0;
  const controller = valueAt(story.controller, time);
  story.brokers.forEach((broker, index) => {
    const isRegistered = valueAt(broker.registered, time);
    if (states[index] === "down" && isRegistered) {
      notes.push(tOn(story, "{0} is dead, but its session in ZooKeeper has not ended.", broker.name));
    }
    if (states[index] !== "down" && !isRegistered && hasStarted(index)) {
      notes.push(tOn(story, "{0} is running, but has no session in ZooKeeper.", broker.name));
    }
    const epoch = valueAt(broker.controller_epoch, time);
    if (epoch != null && controller !== broker.id) {
      notes.push(
        tOn(
          story,
          "{0} believes that it is the controller (epoch {1}); ZooKeeper says {2}.",
          broker.name,
          epoch,
          nameOf(controller),
        ),
      );
    }
  });
  for (const partition of story.partitions) {
    const truth = valueAt(partition.state, time);
    if (!truth) continue;
    const leader = story.brokers.findIndex((broker) => broker.id === truth.leader);
    if (leader >= 0 && states[leader] === "down") {
      notes.push(
        tOn(
          story,
          "ZooKeeper says that {0} leads {1}, but it is dead.",
          nameOf(truth.leader),
          partition.name,
        ),
      );
    }
    for (const { broker, role } of partition.replicas) {
      const [leads, epoch] = valueAt(role, time) ?? [false, 0];
      const { id, name } = story.brokers[broker]!;
      const isTrue = truth.leader === id && truth.epoch === epoch;
      if (leads && !isTrue && states[broker] !== "down") {
        notes.push(
          tOn(
            story,
            "{0} believes that it leads {1} (epoch {2}); ZooKeeper says {3} (epoch {4}).",
            name,
            partition.name,
            epoch,
            nameOf(truth.leader),
            truth.epoch,
          ),
        );
      }
    }
  }
  return notes;
}
