// The traffic of a run, arranged for drawing: when each message is on its way, and what becomes of it.

import { lastBefore, valueAt } from "../report";
import type { Countdown, MessageType, Story, Tally, Track } from "../report";

/** How long a message is drawn that has no arrival to go by, in µs: about as long as all others. */
const USUAL_FLIGHT = 300;

/** A message on its way. One that TCP delivers after a cut flies twice. */
export interface Flight extends MessageType {
  /** Its place among all flights. */
  index: number;
  from: string;
  to: string;
  number: number | null;
  start: number;
  /** Just before the receiver acts on it. */
  end: number;
  fate: "arrives" | "cut" | "unheard" | "waits" | "resent";
}

export interface Movement {
  /** In the order of their start. */
  flights: Flight[];
  /** By the node that they concern, one list for each owner and kind. */
  countdowns: Map<string, { owner: string; starts: number[]; all: Countdown[] }[]>;
  tallies: Map<string, Track<Tally | null>>;
  /** How far a follower has told its leader that it is, by `purpose follower leader`. */
  progress: Map<string, Track<number>>;
}

const known = new WeakMap<Story, Movement>();

export function movementOf(story: Story): Movement {
  let movement = known.get(story);
  if (!movement) {
    const flights = flightsOf(story);
    const progress = progressOf(flights);
    movement = { flights, progress, countdowns: countdownsOf(story), tallies: talliesOf(story) };
    known.set(story, movement);
  }
  return movement;
}

/** `down`, `paused`, or something else. A combined node is asked as a server. */
export function processStates(story: Story): (name: string, time: number) => string {
  const all = [...story.clients, ...story.brokers, ...story.servers];
  const states = new Map(all.map((node) => [node.name, node.state]));
  return (name, time) => {
    const track = states.get(name);
    const state = track && valueAt(track, time);
    return !track || state === "ended" ? "down" : (state ?? "running");
  };
}

function flightsOf(story: Story): Flight[] {
  const { messages = [], nodes = [], types = [] } = story.traffic ?? {};
  const all = [...story.servers, ...story.brokers, ...story.clients];
  const drawn = new Set(all.map((node) => node.name));
  const stateOf = processStates(story);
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
  flights.sort((one, other) => one.start - other.start);
  flights.forEach((flight, index) => (flight.index = index));
  return flights;
}

export function isDelivered({ fate }: Flight): boolean {
  return fate === "arrives" || fate === "resent";
}

/** Whether it tells a leader how far a follower is. */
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
  for (const flight of flights.filter((one) => isProgress(one) && isDelivered(one))) {
    add(tracks, `${flight.purpose} ${flight.from} ${flight.to}`, flight.end, flight.number);
  }
  return tracks;
}

function talliesOf({ traffic }: Story): Movement["tallies"] {
  const tracks = new Map();
  traffic?.tallies.forEach(([node, at, tally]) => add(tracks, traffic.nodes[node]!, at, tally));
  return tracks;
}

function countdownsOf({ traffic }: Story): Movement["countdowns"] {
  const bySubject: Movement["countdowns"] = new Map();
  for (const countdown of traffic?.countdowns ?? []) {
    const [subject, owner] = [traffic!.nodes[countdown.subject]!, traffic!.nodes[countdown.owner]!];
    if (!bySubject.has(subject)) bySubject.set(subject, []);
    const lists = bySubject.get(subject)!;
    let list = lists.find((one) => one.owner === owner && one.all[0]!.kind === countdown.kind);
    if (!list) lists.push((list = { owner, starts: [], all: [] }));
    list.starts.push(countdown.from);
    list.all.push(countdown);
  }
  return bySubject;
}

/** The timeouts that concern a node at a time, each with the node that waits. */
export function countdownsAt(movement: Movement, name: string, time: number) {
  return (movement.countdowns.get(name) ?? []).flatMap(({ owner, starts, all }) => {
    const countdown = all[lastBefore(starts, time)];
    return countdown && time <= countdown.until ? [{ ...countdown, owner }] : [];
  });
}
