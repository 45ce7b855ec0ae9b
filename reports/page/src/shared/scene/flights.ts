// Prepares a run's traffic for drawing: when each message is in flight, and whether it is
// delivered.

import { lastBefore, valueAt } from "../report";
import type { Countdown, Hold, MessageType, Recording, Tally, Track } from "../report";

/**
 * The flight time drawn for a message without an arrival time, in µs. It approximates the usual
 * latency.
 */
export const USUAL_FLIGHT = 300;

/**
 * A message in flight. A message that TCP retransmits after a network partition has two flights.
 */
export interface Flight extends MessageType {
  /** The index of this flight in `Movement.flights`. */
  index: number;
  from: string;
  to: string;
  number: number | null;
  start: number;
  /** The arrival time, just before the receiver handles the message. */
  end: number;
  fate: "arrives" | "cut" | "unheard" | "waits" | "resent" | "held" | "released";
  /** What stopped a "held" message, which never arrives, or a "released" one, which does. */
  hold?: Hold;
}

export interface Movement {
  /** All flights, sorted by start time. */
  flights: Flight[];
  /** The messages that each hold stopped. */
  held: Map<Hold | undefined, Flight[]>;
  /** Timeouts, keyed by the node that they monitor, with one list per owner and kind. */
  countdowns: Map<string, { owner: string; starts: number[]; all: Countdown[] }[]>;
  tallies: Map<string, Track<Tally | null>>;
  /**
   * The log position that a follower has reported to its leader, keyed by `purpose follower
   * leader`.
   */
  progress: Map<string, Track<number>>;
}

const known = new WeakMap<Recording, Movement>();

export function movementOf(recording: Recording): Movement {
  let movement = known.get(recording);
  if (!movement) {
    const flights = flightsOf(recording);
    const progress = progressOf(flights);
    movement = {
      flights,
      progress,
      held: Map.groupBy(flights, (flight) => flight.hold),
      countdowns: countdownsOf(recording),
      tallies: talliesOf(recording),
    };
    known.set(recording, movement);
  }
  return movement;
}

/**
 * Returns a function that looks up a node's process state, such as `down` or `paused`. A combined
 * node uses its controller's state.
 */
export function processStates(recording: Recording): (name: string, time: number) => string {
  const all = [
    ...recording.clients,
    ...recording.guests,
    ...recording.brokers,
    ...recording.servers,
  ];
  const states = new Map(all.map((node) => [node.name, node.state]));
  return (name, time) => {
    const track = states.get(name);
    const state = track && valueAt(track, time);
    return !track || state === "ended" ? "down" : (state ?? "running");
  };
}

/** The host of each node that is drawn. */
export function hostsOf(recording: Recording): Map<string, number> {
  const all = [
    ...recording.servers,
    ...recording.brokers,
    ...recording.clients,
    ...recording.guests,
  ];
  return new Map(all.map((node) => [node.name, node.host]));
}

/** Whether a message on a held link was under way during the hold. */
function stops(hold: Hold, sent: number, duration: number | null): boolean {
  return hold.sent_since <= sent && sent < hold.until && hold.at < sent + (duration ?? Infinity);
}

function flightsOf(recording: Recording): Flight[] {
  const { messages = [], nodes = [], types = [] } = recording.traffic ?? {};
  const hosts = hostsOf(recording);
  const stateOf = processStates(recording);
  const flights: Flight[] = [];
  for (const [sender, receiver, sent, duration, meetsCut, type, number] of messages) {
    const [from, to] = [nodes[sender]!, nodes[receiver]!];
    if (!hosts.has(from) || !hosts.has(to)) continue;
    const hold =
      types[type]!.kind === "connect"
        ? undefined
        : recording.holds.find(
            (hold) =>
              hold.from === hosts.get(from) &&
              hold.to === hosts.get(to) &&
              stops(hold, sent, duration),
          );
    const add = (start: number, end: number, fate: Flight["fate"]) =>
      flights.push({ ...types[type]!, index: 0, from, to, number, start, end, fate, hold });
    const arrival = sent + Math.max(duration ?? 0, 2) - 1;
    if (hold && duration === null) add(sent, hold.until, "held");
    else if (hold) add(sent, Math.max(arrival, hold.until), "released");
    else if (meetsCut) {
      // A host without power is unreachable too, but not because of a network partition.
      const isUnheard = duration === null && stateOf(to, sent) === "down";
      add(sent, sent + USUAL_FLIGHT, isUnheard ? "unheard" : "cut");
      const isResent = duration !== null && types[type]!.kind !== "connect";
      if (isResent) add(Math.max(sent, arrival - USUAL_FLIGHT), arrival, "resent");
    } else if (stateOf(to, sent) === "paused") add(sent, sent + USUAL_FLIGHT, "waits");
    else if (duration === null) add(sent, sent + USUAL_FLIGHT, "unheard");
    else add(sent, arrival, "arrives");
  }
  flights.sort((a, b) => a.start - b.start);
  flights.forEach((flight, index) => (flight.index = index));
  return flights;
}

export function isHeldAt({ hold }: Flight, time: number): boolean {
  return hold !== undefined && hold.at <= time && time < hold.until;
}

export interface LinkMessages {
  from: string;
  to: string;
  flights: Flight[];
}

interface HeldLink extends LinkMessages {
  hold: Hold;
  /** Whether every message that waits was recorded. */
  isComplete: boolean;
}

/** The links that are held at `time`, each with the messages that wait on it. */
export function heldLinksAt(recording: Recording, time: number): HeldLink[] {
  const nodeOn = (host: number) => [...hostsOf(recording)].find(([, own]) => own === host)?.[0];
  return recording.holds.flatMap((hold) => {
    if (time < hold.at || (hold.until <= time && hold.until < recording.end)) return [];
    const stopped = movementOf(recording).held.get(hold) ?? [];
    const flights = stopped.filter((flight) => flight.start <= time);
    const from = flights[0]?.from ?? nodeOn(hold.from);
    const to = flights[0]?.to ?? nodeOn(hold.to);
    const { traffic } = recording;
    const isComplete =
      traffic?.spacing === 0 && traffic.from <= hold.sent_since && time <= traffic.until;
    return from && to ? [{ from, to, flights, hold, isComplete }] : [];
  });
}

/** Whether the message is a heartbeat, an empty fetch or a connection attempt. */
export function isRoutine({ kind, purpose }: Flight): boolean {
  return purpose === "heartbeats" || purpose === "idle" || kind === "connect";
}

export function isDelivered({ fate }: Flight): boolean {
  return fate === "arrives" || fate === "resent" || fate === "released";
}

/** Whether the message reports a follower's log position to its leader. */
export function isProgress(flight: Flight): boolean {
  const isCopying = flight.purpose === "quorum" || flight.purpose === "replication";
  return isCopying && ["ack", "fetch"].includes(flight.kind) && flight.number !== null;
}

function add<T>(tracks: Map<string, Track<T>>, key: string, at: number, value: T): void {
  if (!tracks.has(key)) tracks.set(key, { at: [], is: [] });
  tracks.get(key)!.at.push(at);
  tracks.get(key)!.is.push(value);
}

function progressOf(flights: Flight[]): Movement["progress"] {
  const tracks = new Map();
  for (const flight of flights.filter((flight) => isProgress(flight) && isDelivered(flight))) {
    add(tracks, `${flight.purpose} ${flight.from} ${flight.to}`, flight.end, flight.number);
  }
  return tracks;
}

function talliesOf({ traffic }: Recording): Movement["tallies"] {
  const tracks = new Map();
  traffic?.tallies.forEach(([node, at, tally]) => add(tracks, traffic.nodes[node]!, at, tally));
  return tracks;
}

function countdownsOf({ traffic }: Recording): Movement["countdowns"] {
  const bySubject: Movement["countdowns"] = new Map();
  for (const countdown of traffic?.countdowns ?? []) {
    const [subject, owner] = [traffic!.nodes[countdown.subject]!, traffic!.nodes[countdown.owner]!];
    if (!bySubject.has(subject)) bySubject.set(subject, []);
    const lists = bySubject.get(subject)!;
    let list = lists.find((list) => list.owner === owner && list.all[0]!.kind === countdown.kind);
    if (!list) lists.push((list = { owner, starts: [], all: [] }));
    list.starts.push(countdown.from);
    list.all.push(countdown);
  }
  return bySubject;
}

/** The timeouts that are running for a node at `time`, each with the node that owns the timer. */
export function countdownsAt(movement: Movement, name: string, time: number) {
  return (movement.countdowns.get(name) ?? []).flatMap(({ owner, starts, all }) => {
    const countdown = all[lastBefore(starts, time)];
    return countdown && time <= countdown.until ? [{ ...countdown, owner }] : [];
  });
}
