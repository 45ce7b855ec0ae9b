// What the picture says about each node at a time: its role, its timer, its count and its logs.

import { t } from "../language";
import { columnAt, grouped, lastBefore, seconds, stoppedSince, valueAt } from "../report";
import type { Broker, Client, Partition, Purpose, Replica, Report, Server, Story } from "../report";
import { countdownsAt, isDelivered, movementOf, processStates, type Flight } from "./flights";

/** The maximum number of clients in a picture, and of partitions whose logs it shows. */
const CLIENTS_MAX = 9;
const LOGS_MAX = 3;
/** How many entries of a log are seen. */
export const CELLS = 10;
/** A timer that is restarted in time never runs down to this part of its length. */
const ALARMING = 0.55;

/** What the states of processes are called. */
const TIMERS = {
  election: "picture-election-timer",
  leader: "picture-leader-timer",
  majority: "picture-quorum-timer",
  session: "picture-session-timer",
  lag: "picture-lag-timer",
} as const;

export interface Node {
  /** Its name in a scenario. */
  id: string;
  host: number;
  tier: "servers" | "brokers" | "clients";
  /** What is written in its shape. */
  mark: string;
  look: "leads" | "follows" | "starting" | "paused" | "down" | "trouble";
  /** Its index among the brokers. */
  broker?: number;
  role: string;
  /** A second line, for what is wrong or worth knowing. */
  note?: string;
  isNoteAlarming?: boolean;
  timer?: { left: number; text: string; isAlarming: boolean };
  count?: { text: string; part: number; whole: number; isEnough: boolean };
  logs: Log[];
  /** Only its name is written. */
  isScenery?: boolean;
}

/** `broker`: the index of the leader that has written it. `marker`: it ends a transaction. */
type Cell = { isCommitted: boolean; broker?: number; marker?: string } | "lost" | undefined;

/** The end of a log, at the same offsets as its other replicas. */
export interface Log {
  name?: string;
  cells: Cell[];
  /** How many of the cells are below the high watermark. */
  watermark: number;
  /** The offset of the first cell. */
  first: number;
  end: number;
  /** By how much it is shorter than the longest, if it ends before the first cell. */
  lacks?: number;
}

/** What decides which details are worth showing. */
export interface Attention {
  isLesson: boolean;
  featured: Flight[];
  purposes: Purpose[];
}

export function shownPartitions(story: Story): Partition[] {
  const own = story.partitions.filter((one) => !one.is_internal);
  return own.length <= LOGS_MAX ? own : [own.find((one) => one.losses.length > 0) ?? own[0]!];
}

export function nodesAt(report: Report, time: number, attention: Attention): Node[] {
  const { story } = report;
  const moment = { story, time, sample: lastBefore(story.samples, time), attention };
  const servers = story.servers.map((server) => serverNode(server, moment));
  const brokers = story.brokers.map((broker, index) => brokerNode(broker, index, moment));
  // A combined node is drawn once, among the brokers.
  const dedicated = servers.filter((server) => {
    const broker = brokers.find((one) => one.id === server.id);
    if (broker && broker.look !== "down") {
      const isPlain =
        valueAt(story.servers.find((one) => one.name === server.id)!.state, time) === "following";
      const role =
        server.look === "leads"
          ? t("picture-active-controller")
          : t("picture-controller", { name: server.role });
      if (!isPlain || !broker.note)
        broker.note = broker.isNoteAlarming ? `${broker.note}, ${role}` : role;
      broker.count ??= server.count;
    }
    return !broker;
  });
  // The lanes of many clients are sorted, with the worst interruptions first.
  const rank = new Map(report.lanes.map((lane, index) => [lane.operation, index]));
  const started = story.clients.filter((client) => client.start <= time);
  if (started.length > CLIENTS_MAX) {
    started.sort((one, other) => rank.get(one.operation)! - rank.get(other.operation)!);
  }
  const clients = started.slice(0, CLIENTS_MAX).map((one) => clientNode(one, report, moment));
  const nodes = [...dedicated, ...brokers, ...clients];
  const stateOf = processStates(story);
  for (const node of nodes) node.timer = timerOf(node.id, stateOf, moment);
  return nodes;
}

interface Moment {
  story: Story;
  time: number;
  sample: number;
  attention: Attention;
}

function lookOf(state: string): Node["look"] {
  if (state === "leading" || state === "standalone") return "leads";
  if (["serving", "following", "running"].includes(state)) return "follows";
  return state === "down" || state === "paused" ? state : "starting";
}

/** The number at the end of a name, or else its first letter. */
function markOf(name: string): string {
  return /\d{1,3}$/.exec(name)?.[0] ?? name[0]!;
}

/** A lesson with such a cluster is about its brokers. */
export function hasLoneServer({ servers, brokers }: Story): boolean {
  return servers.length === 1 && brokers.length > 0;
}

function serverNode(server: Server, moment: Moment): Node {
  const state = valueAt(server.state, moment.time) ?? "down";
  const epoch = valueAt(server.epoch, moment.time) ?? 0;
  const isRunning = state !== "down" && state !== "paused";
  // Of the lessons, only those about Raft itself explain these epochs.
  const { is_kraft, brokers } = moment.story;
  const hasEpoch = epoch > 0 && (!moment.attention.isLesson || (is_kraft && brokers.length === 0));
  const isScenery = moment.attention.isLesson && hasLoneServer(moment.story);
  const isObserver = valueAt(server.is_voter, moment.time) === false;
  const count =
    isRunning && !isObserver ? (votesOf(server, moment) ?? copiesOf(server, moment)) : undefined;
  return {
    id: server.name,
    host: server.host,
    tier: "servers",
    mark: markOf(server.name),
    look: lookOf(state),
    role: t(`state-${state}`),
    note: isObserver
      ? t("picture-observer")
      : state !== "down" && hasEpoch
        ? t("cluster-epoch", { epoch })
        : undefined,
    count,
    logs: isScenery ? [] : [serverLog(server, moment)],
    isScenery,
  };
}

function ensembleOf(server: Server, story: Story) {
  const index = story.servers.indexOf(server);
  return story.ensembles.find((one) => one.servers.includes(index));
}

/** In a migration, the log of ZooKeeper is not that of the controllers. */
function sameKindAs(server: Server, story: Story): Server[] {
  const isKRaft = (one: Server) => ensembleOf(one, story)?.is_kraft;
  return story.servers.filter((one) => isKRaft(one) === isKRaft(server));
}

function votersOf(server: Server, { story, time }: Moment): number {
  const ensemble = ensembleOf(server, story);
  return (ensemble && valueAt(ensemble.state, time)?.voters) ?? story.servers.length;
}

/** The votes that a server has counted, with one that has just arrived. */
function votesOf(server: Server, moment: Moment): Node["count"] {
  const { story, time, attention } = moment;
  const track = movementOf(story).tallies.get(server.name);
  const tally = track && valueAt(track, time);
  if (!tally || valueAt(server.state, time) !== "looking") return undefined;
  const epoch = valueAt(server.epoch, time);
  const isArriving = (one: Flight) =>
    one.kind === "yes" && one.to === server.name && one.number === epoch && isDelivered(one);
  const arriving = attention.featured.filter(
    (one) => isArriving(one) && one.end <= time && time < one.end + 1,
  );
  const [votes, voters] = [tally.votes + arriving.length, votersOf(server, moment)];
  const candidate =
    story.servers.find((one) => one.id === tally.candidate)?.name ?? t("cluster-none");
  const text = !ensembleOf(server, story)?.is_kraft
    ? t("picture-ballots", { votes, voters, candidate })
    : t(tally.is_pre_vote ? "picture-pre-votes" : "picture-votes", { votes, voters });
  return { text, part: votes, whole: voters, isEnough: 2 * votes > voters };
}

/** Whether a follower has told its leader that it has the log up to `end`. */
function hasReported(purpose: Purpose, from: string, to: string, end: number, moment: Moment) {
  const track = movementOf(moment.story).progress.get(`${purpose} ${from} ${to}`);
  return track !== undefined && valueAt(track, moment.time) === end;
}

/** On how many servers the leader knows its last entry to be. */
function copiesOf(leader: Server, moment: Moment): Node["count"] {
  const { story, time, sample, attention } = moment;
  if (!attention.purposes.includes("quorum") || valueAt(leader.state, time) !== "leading") return;
  // ZooKeeper acknowledges the counter of a transaction in its epoch.
  const end = columnAt(leader.zxid, sample) % 2 ** 32;
  const has = (one: Server) =>
    valueAt(one.is_voter, time) &&
    (one === leader || hasReported("quorum", one.name, leader.name, end, moment));
  const [copies, voters] = [story.servers.filter(has).length, votersOf(leader, moment)];
  const text = t("picture-acks", { count: copies, total: voters });
  return { text, part: copies, whole: voters, isEnough: 2 * copies > voters };
}

/** The cells are those of the longest replica, and one for it to grow into. */
function logOf(
  end: number,
  committed: number,
  longest: number,
  cell: (offset: number) => Cell,
): Log {
  const step = CELLS / 2;
  const first = Math.max(0, Math.ceil((longest + 1 - CELLS) / step) * step);
  const cells = Array.from({ length: CELLS }, (_, index) => cell(first + index));
  const lacks = first > 0 && end <= first && !cells.includes("lost") ? longest - end : undefined;
  return { cells, watermark: Math.min(committed, end) - first, first, end, lacks };
}

/** Each leader has a history of its own: none is behind another, and none is lost yet. */
function isSplitBrain({ servers, events }: Story, time: number): boolean {
  const leaders = servers.filter((one) => valueAt(one.state, time) === "leading");
  // Without a failed check, one of them is merely about to resign.
  return leaders.length > 1 && events.kinds.includes("x");
}

function serverLog(server: Server, { story, time, sample }: Moment): Log {
  const peers = isSplitBrain(story, time) ? [server] : sameKindAs(server, story);
  const longest = Math.max(...peers.map((one) => columnAt(one.log_end, sample)));
  const [end, committed] = [columnAt(server.log_end, sample), columnAt(server.committed, sample)];
  const loss = lossOfQuorum(story, time);
  return logOf(end, committed, longest, (offset) => {
    if (offset < end) return { isCommitted: offset < committed };
    return loss && loss.from <= offset && offset < loss.to ? "lost" : undefined;
  });
}

const quorumLosses = new WeakMap<Story, { at: number; from: number; to: number }[]>();

/** The committed entries that the latest leader with too short a log has lacked. */
export function lossOfQuorum(story: Story, time: number) {
  if (isSplitBrain(story, time)) return undefined;
  if (!quorumLosses.has(story)) {
    const { servers, samples, ensembles, events } = story;
    // Only the checks can tell a loss. Here it merely gets its place in the logs.
    const hasFailed = ensembles.length === 1 && events.kinds.includes("x");
    const elections = servers.flatMap((leader) =>
      leader.state.at
        .filter((_, index) => hasFailed && leader.state.is[index] === "leading")
        .map((at) => ({ leader, at })),
    );
    const losses = elections.map(({ leader, at }) => {
      const sample = lastBefore(samples, at);
      let to = 0;
      for (let earlier = 0; earlier <= sample; earlier++) {
        for (const server of servers) to = Math.max(to, columnAt(server.committed, earlier));
      }
      // It may have caught up since the last sample.
      const ends = [sample, sample + 1].map((one) => columnAt(leader.log_end, one));
      return { at, from: Math.max(...ends), to };
    });
    quorumLosses.set(
      story,
      losses.filter(({ from, to }) => from < to).sort((one, other) => one.at - other.at),
    );
  }
  return quorumLosses.get(story)!.findLast(({ at }) => at <= time);
}

function brokerNode(broker: Broker, index: number, moment: Moment): Node {
  const { story, time } = moment;
  const state = valueAt(broker.state, time) ?? "down";
  const isRunning = state !== "down" && state !== "paused";
  const shown = shownPartitions(story);
  const own = story.partitions.filter((one) => !one.is_internal);
  const believesToLead = (partition: Partition) =>
    partition.replicas.some((one) => one.broker === index && valueAt(one.role, time)?.[0]);
  const isLeader = (partition: Partition) => valueAt(partition.state, time)?.leader === broker.id;
  const led = isRunning ? own.filter((one) => isLeader(one) && believesToLead(one)) : [];
  const isZombie = isRunning && own.some((one) => believesToLead(one) && !isLeader(one));
  const controls = isRunning && !story.is_kraft && valueAt(broker.controller_epoch, time) != null;
  const isFenced = isRunning && valueAt(broker.registered, time) === false && state !== "starting";

  let role = t(`state-${state}`);
  if (led.length > 1) role = t("cluster-leads-partitions", { count: led.length });
  else if (led.length > 0) role = t("cluster-leads-partition", { partition: led[0]!.name });
  else if (isZombie) role = t("picture-stale-leader");
  const membership = own.length === 1 ? membershipOf(broker.id, index, own[0]!, time) : undefined;
  if (membership && state === "serving" && led.length === 0 && !isZombie)
    role = t("state-following");
  // Only the epochs tell which of two leaders is the real one.
  const claims =
    own.length === 1 ? own[0]!.replicas.filter((one) => valueAt(one.role, time)?.[0]) : [];
  const claim = claims.length > 1 && claims.find((one) => one.broker === index);
  const notes = [
    claim && t("cluster-epoch", { epoch: valueAt(claim.role, time)![1] }),
    controls && t("timeline-controller"),
    isFenced
      ? t(story.is_kraft ? "picture-fenced" : "picture-no-session")
      : led.length === 0 && membership?.text,
  ];
  return {
    id: broker.name,
    host: broker.host,
    tier: "brokers",
    mark: markOf(broker.name),
    look: isZombie && led.length === 0 ? "trouble" : led.length > 0 ? "leads" : lookOf(state),
    broker: index,
    role,
    note: notes.filter(Boolean).join(", ") || undefined,
    isNoteAlarming: isFenced || membership?.isOut,
    count: led.length > 0 ? inSyncCopiesOf(broker, index, moment) : undefined,
    logs: shown.flatMap((one) => replicaLog(one, index, shown, moment) ?? []),
  };
}

function replicaOn(partition: Partition, broker: number, time: number): Replica | undefined {
  const replica = partition.replicas.find((one) => one.broker === broker);
  return replica && valueAt(replica.exists, time) ? replica : undefined;
}

function membershipOf(id: number, index: number, partition: Partition, time: number) {
  const state = valueAt(partition.state, time);
  if (!state || !replicaOn(partition, index, time)) return undefined;
  if (state.isr.includes(id)) return { text: t("picture-in-isr"), isOut: false };
  return {
    text: t(state.elr?.includes(id) ? "picture-eligible-lead" : "picture-not-in-isr"),
    isOut: true,
  };
}

/** On how many in-sync replicas the leader of the only partition knows its last record to be. */
function inSyncCopiesOf(leader: Broker, index: number, moment: Moment): Node["count"] {
  const { story, time, sample, attention } = moment;
  const [partition, other] = story.partitions;
  if (!attention.purposes.includes("replication") || !partition || other) return undefined;
  const end = columnAt(partition.replicas.find((one) => one.broker === index)!.log_end, sample);
  const isr = story.brokers.filter((one) => valueAt(partition.state, time)?.isr.includes(one.id));
  const has = (one: Broker) =>
    one === leader || hasReported("replication", one.name, leader.name, end, moment);
  const copies = isr.filter(has).length;
  const text = t("picture-isr-acks", { count: copies, total: isr.length });
  if (end === 0) return undefined;
  return { text, part: copies, whole: isr.length, isEnough: copies === isr.length };
}

function replicaLog(partition: Partition, broker: number, shown: Partition[], moment: Moment) {
  const { story, time, sample } = moment;
  const replica = replicaOn(partition, broker, time);
  if (!replica) return undefined;
  const longest = Math.max(...partition.replicas.map((one) => columnAt(one.log_end, sample)));
  const [end, committed] = [replica.log_end, replica.high_watermark].map((one) =>
    columnAt(one, sample),
  ) as [number, number];
  const epochs = valueAt(replica.epochs, time) ?? [];
  const isLost = (offset: number) =>
    partition.losses.some((loss) => loss.at <= time && loss.from <= offset && offset < loss.to);
  const cell = (offset: number): Cell => {
    if (offset >= end) return isLost(offset) ? "lost" : undefined;
    const epoch = epochs.findLast(([, start]) => start <= offset)?.[0];
    const leader = partition.state.is.find((one) => one?.epoch === epoch)?.leader;
    const writer = story.brokers.findIndex((one) => one.id === leader);
    const ending = partition.markers.find((one) => one.offset === offset && one.broker === writer);
    const marker = ending && (ending.is_commit ? "✓" : "✕");
    return { isCommitted: offset < committed, broker: writer < 0 ? broker : writer, marker };
  };
  return { ...logOf(end, committed, longest, cell), name: initialOf(partition, shown) };
}

/** What tells a partition from the others: its number, or else the first letter of its topic. */
function initialOf({ name }: Partition, shown: Partition[]): string | undefined {
  if (shown.length === 1) return undefined;
  const numberOf = (name: string) => name.replace(/.*-/, "");
  const isUnique = new Set(shown.map((one) => numberOf(one.name))).size === shown.length;
  return isUnique ? numberOf(name) : name[0];
}

function clientNode(client: Client, report: Report, { time, sample }: Moment): Node {
  const state = valueAt(client.state, time) ?? "running";
  const since = stoppedSince(report, client.operation, time);
  const isConsumer = /^(consume|read|watch)/.test(client.operation);
  const done = grouped(columnAt(client.done, sample));
  const duplicated = columnAt(client.duplicated, sample);
  const assigned = valueAt(client.assigned, time);
  // A wait is only known to be an interruption when it has lasted for a second. A member of a group
  // can be interrupted by the partitions of another one, and go on with its own.
  const earlier = columnAt(client.done, lastBefore(report.story.samples, time - 2e6));
  const goesOn = assigned !== undefined && columnAt(client.done, sample) > earlier;
  const isWaiting = since !== undefined && time - since >= 1e6 && state === "running" && !goesOn;
  let note: string | undefined;
  if (isWaiting) note = t("picture-waiting", { time: seconds(time - since, 0) });
  else if (state !== "running") note = t(`state-${state}`);
  else if (duplicated > 0) note = t("picture-duplicated", { count: duplicated });
  else if (assigned?.length === 0) note = t("picture-no-partitions");
  else if (assigned?.length === 1) note = t("picture-has-partition", { partition: assigned[0]! });
  else if (assigned) note = t("picture-partitions", { partitions: assigned.join(", ") });
  return {
    id: client.name,
    host: client.host,
    tier: "clients",
    mark: isConsumer ? "↓" : "↑",
    look: isWaiting ? "trouble" : lookOf(state),
    role: t(isConsumer ? "cluster-read" : "cluster-acknowledged", { count: done }),
    note,
    isNoteAlarming: isWaiting || duplicated > 0,
    logs: [],
  };
}

/** Of the timeouts that concern a node, the one that has run down the most. */
function timerOf(name: string, stateOf: (name: string, time: number) => string, moment: Moment) {
  const { story, time } = moment;
  // The session of a broker that has signed off decides nothing.
  const broker = story.brokers.find((one) => one.name === name);
  const hasLeft = broker && stateOf(name, time) === "down" && !valueAt(broker.registered, time);
  const running = countdownsAt(movementOf(story), name, time).filter(
    ({ owner }) => !hasLeft && !["down", "paused"].includes(stateOf(owner, time)),
  );
  const timers = running.map(({ kind, from, deadline }) => {
    const remaining = Math.max(0, deadline - time);
    const left = remaining / Math.max(1, deadline - from);
    const isAlarming = left < ALARMING || kind === "election";
    const isOverdue = kind === "lag" && remaining === 0;
    return {
      left,
      isAlarming,
      text: t(isOverdue ? "picture-lag-exceeded" : TIMERS[kind], { time: seconds(remaining, 1) }),
    };
  });
  return timers.sort((one, other) => one.left - other.left)[0];
}
