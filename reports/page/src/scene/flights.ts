// Prepares a run's traffic for drawing: when each message is in flight, and whether it is
// delivered.

import { lastBefore, valueAt } from "../report";
import type { Countdown, MessageType, Recording, Tally, Track } from "../report";

/**
 * The flight time drawn for a message without an arrival time, in µs. It approximates the usual
 * latency.
 */
const USUAL_FLIGHT = 300;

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
  fate: "arrives" | "cut" | "unheard" | "waits" | "resent";
}

export interface Movement {
  /** All flights, sorted by start time. */
  flights: Flight[];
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
  const all = [...recording.clients, ...recording.brokers, ...recording.servers];
  const states = new Map(all.map((node) => [node.name, node.state]));
  return (name, time) => {
    const track = states.get(name);
    const state = track && valueAt(track, time);
    return !track || state === "ended" ? "down" : (state ?? "running");
  };
}

function flightsOf(recording: Recording): Flight[] {
  const { messages = [], nodes = [], types = [] } = recording.traffic ?? {};
  const all = [...recording.servers, ...recording.brokers, ...recording.clients];
  const drawn = new Set(all.map((node) => node.name));
  const stateOf = processStates(recording);
  const flights: Flight[] = [];
  for (const [sender, receiver, sent, duration, meetsCut, type, number] of messages) {
    const [from, to] = [nodes[sender]!, nodes[receiver]!];
    if (!drawn.has(from) || !drawn.has(to)) continue;
    const add = (start: number, end: number, fate: Flight["fate"]) =>
      flights.push({ ...types[type]!, index: 0, from, to, number, start, end, fate });
    const arrival = sent + Math.max(duration ?? 0, 2) - 1;
    if (meetsCut) {
      add(sent, sent + USUAL_FLIGHT, "cut");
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

export function isDelivered({ fate }: Flight): boolean {
  return fate === "arrives" || fate === "resent";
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
