// Computes what the diagram shows for each node at a given time: its role, timer, vote or ack
// count, and logs.

import { t } from "../language";
import {
  committedOn,
  countOf,
  entriesAt,
  findEntry,
  intersection,
  leaderOf,
  lostRecords,
  lostEntries,
  spanAt,
} from "../log-contents";
import { columnAt, grouped, lastBefore, seconds, stoppedSince, valueAt } from "../report";
import type {
  Broker,
  Client,
  ClientStatus,
  EntryKind,
  Instance,
  Partition,
  Purpose,
  Replica,
  Report,
  Server,
  Recording,
} from "../report";
import { countdownsAt, isDelivered, movementOf, processStates, type Flight } from "./flights";

/** The maximum number of clients in the diagram, and of partitions whose logs are shown. */
const CLIENTS_MAX = 9;
const LOGS_MAX = 3;
/** The number of log entries shown. */
export const CELLS = 10;
/**
 * A timer is highlighted when less than this fraction remains. A timer that is reset on time never
 * gets that low.
 */
const ALARMING = 0.55;
/** A client is drawn as being served for this long after a success, in µs. */
const SERVED_FOR = 3.5e6;

/** Message ids for timer labels, keyed by timer kind. */
const TIMERS = {
  election: "picture-election-timer",
  leader: "picture-leader-timer",
  majority: "picture-quorum-timer",
  session: "picture-session-timer",
  lag: "picture-lag-timer",
} as const;

const MARKERS: Partial<Record<EntryKind, string>> = { commit: "✓", abort: "✕" };

export interface Node {
  /** The node's name in the scenario. */
  id: string;
  host: number;
  tier: "servers" | "brokers" | "clients";
  /** Whether a server is a KRaft controller instead of a ZooKeeper server. */
  isController?: boolean;
  isGuest?: boolean;
  /** The text inside the node's circle. */
  mark: string;
  look: "leads" | "follows" | "served" | "starting" | "paused" | "down" | "trouble";
  /** The node's index in the list of brokers. */
  broker?: number;
  role: string;
  /** A second line of text, for a problem or other detail. */
  note?: string;
  isNoteAlarming?: boolean;
  timer?: { left: number; text: string; shortText: string; isAlarming: boolean };
  count?: { text: string; part: number; whole: number; isEnough: boolean };
  logs: Log[];
  /** If true, the node is labelled only with its name. */
  isScenery?: boolean;
}

/**
 * One log entry. `broker` is the index of the leader that wrote it. `marker` is set for a
 * transaction marker.
 */
type Cell = { isCommitted: boolean; broker?: number; marker?: string } | "lost" | undefined;

/** The tail of a log, aligned to the same offsets as the other replicas. */
export interface Log {
  name?: string;
  cells: Cell[];
  /** The number of cells below the high watermark. */
  watermark: number;
  /** The offset of the first cell. */
  first: number;
  end: number;
  /** The lag behind the longest replica. Set only if the log ends before the first cell. */
  lacks?: number;
}

/** The context that determines which details are shown. */
export interface Attention {
  isLesson: boolean;
  /** The start of the lesson step. */
  since?: number;
  featured: Flight[];
  purposes: Purpose[];
}

export function shownPartitions(recording: Recording): Partition[] {
  const own = recording.partitions.filter((partition) => !partition.is_internal);
  return own.length <= LOGS_MAX
    ? own
    : [own.find((partition) => partition.lost.length > 0) ?? own[0]!];
}

/** Says which leader the cluster metadata has, even if that broker is down. */
export function listedLeaderOf({ brokers }: Recording, { state }: Partition, time: number): string {
  const leader = brokers.find(({ id }) => id === valueAt(state, time)?.leader);
  return t("picture-listed-leader", { broker: leader?.name ?? t("cluster-none") });
}

export function nodesAt(report: Report, time: number, attention: Attention): Node[] {
  const { recording } = report;
  const moment = { recording, time, sample: lastBefore(recording.samples, time), attention };
  const servers = recording.servers.map((server) => serverNode(server, moment));
  const brokers = recording.brokers.map((broker, index) => brokerNode(broker, index, moment));
  // A combined node is drawn once, among the brokers.
  const dedicated = servers.filter((server) => {
    const broker = brokers.find((broker) => broker.id === server.id);
    if (broker && broker.look !== "down") {
      const isPlain =
        valueAt(
          recording.servers.find((candidate) => candidate.name === server.id)!.state,
          time,
        ) === "following";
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
  // With many clients, the lanes are sorted with the worst outages first.
  const rank = new Map(report.lanes.map((lane, index) => [lane.operation, index]));
  const started = recording.clients.filter((client) => client.start <= time);
  if (started.length > CLIENTS_MAX) {
    started.sort((a, b) => rank.get(a.operation)! - rank.get(b.operation)!);
  }
  const clients = started.slice(0, CLIENTS_MAX).map((client) => clientNode(client, report, moment));
  const guests = recording.guests.map((guest) => guestNode(guest, moment));
  const nodes = [...dedicated, ...brokers, ...guests, ...clients];
  const stateOf = processStates(recording);
  for (const node of nodes) node.timer = timerOf(node.id, stateOf, moment);
  return nodes;
}

interface Moment {
  recording: Recording;
  time: number;
  sample: number;
  attention: Attention;
}

function lookOf(state: string): Node["look"] {
  if (state === "leading" || state === "standalone") return "leads";
  if (["serving", "following", "running"].includes(state)) return "follows";
  return state === "down" || state === "paused" ? state : "starting";
}

/** The numeric suffix of a name, or its first letter if it has none. */
export function markOf(name: string): string {
  return /\d{1,3}$/.exec(name)?.[0] ?? name[0]!;
}

/**
 * Whether the cluster has brokers and a single ZooKeeper server or controller. A lesson with such a
 * cluster is about the brokers.
 */
function hasLoneServer({ servers, brokers }: Recording): boolean {
  return servers.length === 1 && brokers.length > 0;
}

/** Without a note, a server that restarts within a step would look as if nothing had happened. */
function hasRestarted({ state }: Server, { time, attention: { since } }: Moment): boolean {
  if (since === undefined) return false;
  const firstStart = state.is.findIndex((value) => value !== "down");
  const first = Math.max(firstStart, lastBefore(state.at, since));
  return state.is.slice(first, lastBefore(state.at, time)).includes("down");
}

function serverNode(server: Server, moment: Moment): Node {
  const state = valueAt(server.state, moment.time) ?? "down";
  const epoch = valueAt(server.epoch, moment.time) ?? 0;
  const isRunning = state !== "down" && state !== "paused";
  // In lessons, show the epoch only if the lesson is about Raft itself.
  const { is_kraft, brokers } = moment.recording;
  const hasEpoch = epoch > 0 && (!moment.attention.isLesson || (is_kraft && brokers.length === 0));
  const isScenery = moment.attention.isLesson && hasLoneServer(moment.recording);
  const isObserver = valueAt(server.is_voter, moment.time) === false;
  const count =
    isRunning && !isObserver ? (votesOf(server, moment) ?? copiesOf(server, moment)) : undefined;
  const notes: string[] = [];
  if (isObserver) notes.push(t("picture-observer"));
  else if (state !== "down" && hasEpoch) notes.push(t("cluster-epoch", { epoch }));
  if (isRunning && hasRestarted(server, moment)) notes.push(t("picture-restarted"));
  return {
    id: server.name,
    host: server.host,
    tier: "servers",
    isController: moment.recording.ensembles.some(
      ({ is_kraft, servers }) =>
        is_kraft && servers.includes(moment.recording.servers.indexOf(server)),
    ),
    mark: markOf(server.name),
    look: lookOf(state),
    role: t(`state-${state}`),
    note: notes.join(", ") || undefined,
    count,
    logs: isScenery ? [] : [serverLog(server, moment)],
    isScenery,
  };
}

function ensembleOf(server: Server, recording: Recording) {
  const index = recording.servers.indexOf(server);
  return recording.ensembles.find((ensemble) => ensemble.servers.includes(index));
}

/**
 * The servers of the same type as `server`. During a migration, ZooKeeper and the controllers have
 * separate logs.
 */
function sameKindAs(server: Server, recording: Recording): Server[] {
  const isKRaft = (peer: Server) => ensembleOf(peer, recording)?.is_kraft;
  return recording.servers.filter((peer) => isKRaft(peer) === isKRaft(server));
}

function votersOf(server: Server, { recording, time }: Moment): number {
  const ensemble = ensembleOf(server, recording);
  return (ensemble && valueAt(ensemble.state, time)?.voters) ?? recording.servers.length;
}

/** The votes that a server has counted, including any that has just arrived. */
function votesOf(server: Server, moment: Moment): Node["count"] {
  const { recording, time, attention } = moment;
  const track = movementOf(recording).tallies.get(server.name);
  const tally = track && valueAt(track, time);
  if (!tally || valueAt(server.state, time) !== "looking") return undefined;
  const epoch = valueAt(server.epoch, time);
  const isArriving = (flight: Flight) =>
    flight.kind === "yes" &&
    flight.to === server.name &&
    flight.number === epoch &&
    isDelivered(flight);
  const arriving = attention.featured.filter(
    (flight) => isArriving(flight) && flight.end <= time && time < flight.end + 1,
  );
  const [votes, voters] = [tally.votes + arriving.length, tally.voters];
  const candidate =
    recording.servers.find((server) => server.id === tally.candidate)?.name ?? t("cluster-none");
  const text = !ensembleOf(server, recording)?.is_kraft
    ? t("picture-ballots", { votes, voters, candidate })
    : t(tally.is_pre_vote ? "picture-pre-votes" : "picture-votes", { votes, voters });
  return { text, part: votes, whole: voters, isEnough: 2 * votes > voters };
}

/** Whether a follower has reported to its leader that it has replicated the log up to `end`. */
function hasReported(purpose: Purpose, from: string, to: string, end: number, moment: Moment) {
  const track = movementOf(moment.recording).progress.get(`${purpose} ${from} ${to}`);
  return track !== undefined && valueAt(track, moment.time) === end;
}

/** The number of servers that the leader knows to have its last entry. */
function copiesOf(leader: Server, moment: Moment): Node["count"] {
  const { recording, time, sample, attention } = moment;
  if (!attention.purposes.includes("quorum") || valueAt(leader.state, time) !== "leading") return;
  // ZooKeeper acks are compared by the zxid's counter (its low 32 bits), without the epoch.
  const end = columnAt(leader.zxid, sample) % 2 ** 32;
  const has = (server: Server) =>
    valueAt(server.is_voter, time) &&
    (server === leader || hasReported("quorum", server.name, leader.name, end, moment));
  const [copies, voters] = [recording.servers.filter(has).length, votersOf(leader, moment)];
  const text = t("picture-acks", { count: copies, total: voters });
  return { text, part: copies, whole: voters, isEnough: 2 * copies > voters };
}

/**
 * Builds the visible tail of a log. The window covers the end of the longest replica, plus room for
 * its next entry.
 */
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

function serverLog(server: Server, { recording, time, sample }: Moment): Log {
  const entries = entriesAt(recording, server, time);
  const end = columnAt(server.log_end, sample);
  // A log lags only behind the logs that continue it. In a split brain, the others do not.
  const peers = sameKindAs(server, recording).map((peer) => entriesAt(recording, peer, time));
  const continuations = peers.filter((peer) => countOf(intersection(entries, peer)) === end);
  const longest = Math.max(end, ...continuations.map(countOf));
  const committed = countOf(intersection(entries, committedOn(recording, server, time)));
  const ensemble = ensembleOf(server, recording);
  const lost = ensemble ? lostEntries(recording, ensemble, time) : [];
  return logOf(end, committed, longest, (offset) => {
    if (offset < end) return { isCommitted: offset < committed };
    return spanAt(lost, offset) ? "lost" : undefined;
  });
}

function brokerNode(broker: Broker, index: number, moment: Moment): Node {
  const { recording, time } = moment;
  const state = valueAt(broker.state, time) ?? "down";
  const isRunning = state !== "down" && state !== "paused";
  const shown = shownPartitions(recording);
  const own = recording.partitions.filter((partition) => !partition.is_internal);
  const believesToLead = (partition: Partition) =>
    partition.replicas.some(
      (replica) => replica.broker === index && valueAt(replica.role, time)?.[0],
    );
  const isLeader = (partition: Partition) => valueAt(partition.state, time)?.leader === broker.id;
  const led = isRunning
    ? own.filter((partition) => isLeader(partition) && believesToLead(partition))
    : [];
  const isZombie =
    isRunning && own.some((partition) => believesToLead(partition) && !isLeader(partition));
  const controls =
    isRunning && !recording.is_kraft && valueAt(broker.controller_epoch, time) != null;
  const isFenced = isRunning && valueAt(broker.registered, time) === false && state !== "starting";

  let role = t(`state-${state}`);
  if (led.length > 1) role = t("cluster-leads-partitions", { count: led.length });
  else if (led.length > 0) role = t("cluster-leads-partition", { partition: led[0]!.name });
  else if (isZombie) role = t("picture-stale-leader");
  const membership = own.length === 1 ? membershipOf(broker.id, index, own[0]!, time) : undefined;
  if (membership && state === "serving" && led.length === 0 && !isZombie)
    role = t("state-following");
  // If two brokers claim leadership, show their epochs, which identify the current leader.
  const claims =
    own.length === 1 ? own[0]!.replicas.filter((replica) => valueAt(replica.role, time)?.[0]) : [];
  const claim = claims.length > 1 && claims.find((replica) => replica.broker === index);
  const notes = [
    claim && t("cluster-epoch", { epoch: valueAt(claim.role, time)![1] }),
    controls && t("timeline-controller"),
    isFenced
      ? t(recording.is_kraft ? "picture-fenced" : "picture-no-session")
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
    logs: shown.flatMap((partition) => replicaLog(partition, index, shown, moment) ?? []),
  };
}

function replicaOn(partition: Partition, broker: number, time: number): Replica | undefined {
  const replica = partition.replicas.find((replica) => replica.broker === broker);
  return replica && valueAt(replica.exists, time) ? replica : undefined;
}

function membershipOf(id: number, index: number, partition: Partition, time: number) {
  const state = valueAt(partition.state, time);
  if (!state || !replicaOn(partition, index, time)) return undefined;
  if (state.leader === id) return { text: t("picture-listed-as-leader"), isOut: false };
  if (state.isr.includes(id)) return { text: t("picture-in-isr"), isOut: false };
  return {
    text: t(state.elr?.includes(id) ? "picture-eligible-lead" : "picture-not-in-isr"),
    isOut: true,
  };
}

/**
 * The number of in-sync replicas that the leader knows to have its last record. Shown only if there
 * is a single partition.
 */
function inSyncCopiesOf(leader: Broker, index: number, moment: Moment): Node["count"] {
  const { recording, time, sample, attention } = moment;
  const [partition, other] = recording.partitions;
  if (!attention.purposes.includes("replication") || !partition || other) return undefined;
  const end = columnAt(
    partition.replicas.find((replica) => replica.broker === index)!.log_end,
    sample,
  );
  const isr = recording.brokers.filter((broker) =>
    valueAt(partition.state, time)?.isr.includes(broker.id),
  );
  const has = (broker: Broker) =>
    broker === leader || hasReported("replication", broker.name, leader.name, end, moment);
  const copies = isr.filter(has).length;
  const text = t("picture-isr-acks", { count: copies, total: isr.length });
  if (end === 0) return undefined;
  return { text, part: copies, whole: isr.length, isEnough: copies === isr.length };
}

function replicaLog(partition: Partition, broker: number, shown: Partition[], moment: Moment) {
  const { recording, time, sample } = moment;
  const replica = replicaOn(partition, broker, time);
  if (!replica) return undefined;
  const longest = Math.max(
    ...partition.replicas.map((replica) => columnAt(replica.log_end, sample)),
  );
  const [end, committed] = [replica.log_end, replica.high_watermark].map((column) =>
    columnAt(column, sample),
  ) as [number, number];
  const entries = entriesAt(recording, replica, time);
  const isLost = (offset: number) => spanAt(lostRecords(partition, time), offset) !== undefined;
  const cell = (offset: number): Cell => {
    if (offset >= end) return isLost(offset) ? "lost" : undefined;
    const { branch = null, epoch = null } = spanAt(entries, offset) ?? {};
    const kind = findEntry(partition.values, branch, offset)?.value.kind;
    const writer = leaderOf(recording, partition, epoch) ?? broker;
    return { isCommitted: offset < committed, broker: writer, marker: kind && MARKERS[kind] };
  };
  return { ...logOf(end, committed, longest, cell), name: initialOf(partition, shown) };
}

/**
 * A short label that distinguishes a partition: its number if unique, otherwise the first letter of
 * its topic, and its number if the topic has several.
 */
function initialOf({ name }: Partition, shown: Partition[]): string | undefined {
  if (shown.length === 1) return undefined;
  const numberOf = (name: string) => name.replace(/.*-/, "");
  const isUnique =
    new Set(shown.map((partition) => numberOf(partition.name))).size === shown.length;
  const hasSibling = shown.some((other) => other.name !== name && other.name[0] === name[0]);
  return isUnique ? numberOf(name) : name[0] + (hasSibling ? numberOf(name) : "");
}

function guestNode(guest: Instance, { recording, time }: Moment): Node {
  const state = valueAt(guest.state, time) ?? "down";
  return {
    id: guest.name,
    host: guest.host,
    // Without a cluster, the guests form the sides of a network partition.
    tier: recording.servers.length > 0 ? "clients" : "servers",
    isGuest: true,
    mark: markOf(guest.name),
    look: state === "ended" ? "down" : lookOf(state),
    role: t(state === "paused" ? "state-paused" : "picture-guest"),
    logs: [],
  };
}

function statusText(status: ClientStatus): string {
  switch (status.kind) {
    case "read":
    case "wrote":
      return t(`picture-client-${status.kind}`, { value: status.value });
    case "holds-lock":
      if (status.token === null) return t("picture-client-holds-lock");
      return t("picture-client-holds-token", { token: status.token });
    case "lacks-lock":
      return t("picture-client-lacks-lock");
  }
}

/** The time of the last sample, up to `sample`, at which a client had completed more work. */
function lastProgress({ done }: Client, { samples }: Recording, sample: number): number {
  for (let index = done.length - 2; index >= 0; index -= 2) {
    if (done[index]! <= sample && done[index + 1]! > 0) return samples[done[index]!]!;
  }
  return -Infinity;
}

function clientNode(client: Client, report: Report, { time, sample }: Moment): Node {
  const state = valueAt(client.state, time) ?? "running";
  const progressedAt = lastProgress(client, report.recording, sample);
  const since = stoppedSince(report, client.name, time);
  const isConsumer = /^(consume|read|watch)/.test(client.operation);
  const done = grouped(columnAt(client.done, sample));
  const duplicated = columnAt(client.duplicated, sample);
  const assigned = valueAt(client.assigned, time);
  // A wait counts as an outage only after one second. A group member can also be in an outage
  // because of another member's partitions, while it continues to consume its own.
  const isProgressing = assigned !== undefined && time - progressedAt < 2e6;
  const isWaiting =
    since !== undefined && time - since >= 1e6 && state === "running" && !isProgressing;
  let note: string | undefined;
  if (isWaiting) {
    // An outage continues across brief successes, and while other partitions work.
    const id = progressedAt > since + 1e6 ? "picture-outage" : "picture-waiting";
    note = t(id, { time: seconds(time - since, 0) });
  } else if (state !== "running") note = t(`state-${state}`);
  else if (duplicated > 0) note = t("picture-duplicated", { count: duplicated });
  else if (assigned?.length === 0) note = t("picture-no-partitions");
  else if (assigned?.length === 1) note = t("picture-has-partition", { partition: assigned[0]! });
  else if (assigned) note = t("picture-partitions", { partitions: assigned.join(", ") });
  const status = valueAt(client.status, time);
  let look = lookOf(state);
  if (isWaiting) look = "trouble";
  else if (state === "running" && status?.kind === "holds-lock") look = "leads";
  else if (
    state === "running" &&
    (since === undefined || isProgressing) &&
    time - progressedAt < SERVED_FOR
  ) {
    look = "served";
  }
  const arrow = isConsumer ? "↓" : "↑";
  return {
    id: client.name,
    host: client.host,
    tier: "clients",
    mark: isWaiting ? "!" : arrow,
    look,
    role: status
      ? statusText(status)
      : t(isConsumer ? "cluster-read" : "cluster-acknowledged", { count: done }),
    note,
    isNoteAlarming: isWaiting || duplicated > 0,
    logs: [],
  };
}

/** The node's timer with the smallest fraction of its time remaining. */
function timerOf(name: string, stateOf: (name: string, time: number) => string, moment: Moment) {
  const { recording, time } = moment;
  // The session timer is irrelevant once a stopped broker has deregistered.
  const broker = recording.brokers.find((broker) => broker.name === name);
  const hasLeft = broker && stateOf(name, time) === "down" && !valueAt(broker.registered, time);
  const running = countdownsAt(movementOf(recording), name, time).filter(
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
      shortText: t("picture-time-left", { time: seconds(remaining, 1) }),
    };
  });
  return timers.sort((a, b) => a.left - b.left)[0];
}
