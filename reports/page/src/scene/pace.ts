// How simulated time is spread over the time on the screen. A message takes a fraction of a
// millisecond and a timeout many seconds, so the picture slows down for the messages that matter
// and hurries through the rest. The order of events never changes.

import { isInterruption, lastBefore, type Purpose, type Report } from "../report";
import { isDelivered, isProgress, movementOf, type Flight } from "./flights";

/** How long a message is seen in slow motion, and otherwise. All times on the screen are in ms. */
const SLOW_FLIGHT = 900;
const QUICK_FLIGHT = 380;
/** How long the picture holds for a step of the scenario, and for a vote that is counted. */
const HOLD_FOR_STEP = 1100;
const HOLD_FOR_COUNT = 500;
/** How much slow motion ten simulated seconds get at most. */
const SLOW_MOTION_MAX = 16_000;
const TEN_SECONDS = 10e6;
/** How long a step of a lesson lasts without its slow motion. */
const SCENE = { shortest: 1200, longest: 6000 };
/** How much faster than real time a run goes on while a client waits. */
const HURRY = 4;

/** A part of a run, and the messages that matter in it. */
export interface Scene {
  from: number;
  to: number;
  show: Purpose[];
}

/** A message with its time on the screen. */
export interface ShownFlight {
  flight: Flight;
  start: number;
  end: number;
  isFeatured: boolean;
}

export class Pace {
  /** Corresponding moments. Time passes evenly between them. */
  private times: number[] = [];
  private screens: number[] = [];
  private shown: ShownFlight[] = [];
  private starts: number[] = [];
  /** The latest end of a flight up to each one. */
  private reaches: number[] = [];
  readonly featured: ShownFlight[];

  /** With a `speed`, in simulated seconds per second, time passes evenly. */
  constructor(report: Report, scene: Scene | undefined, speed?: number) {
    const { story } = report;
    const { from, to, show } = scene ?? { from: 0, to: story.end, show: ["votes"] };
    const flights = movementOf(story).flights.filter((one) => one.start >= from && one.start < to);
    const length = (to - from) / 1000;
    const ofScene = length / Math.min(Math.max(length, SCENE.shortest), SCENE.longest);
    const waits = report.lanes.flatMap((lane) => lane.bars.filter(isInterruption));
    const isWaiting = (time: number) => waits.some((bar) => bar.from <= time && time < bar.to);
    const speedAt = (time: number) => speed ?? (scene ? ofScene : isWaiting(time) ? HURRY : 1);

    const moments: Moment[] = [{ at: from }, { at: to }];
    if (!speed) {
      if (!scene) moments.push(...waits.flatMap((bar) => [{ at: bar.from }, { at: bar.to }]));
      for (const { at } of story.steps) moments.push({ at }, { at: at + 1, hold: HOLD_FOR_STEP });
      // Without a lesson, nobody has asked to watch the cluster start.
      const earliest = scene ? from : (story.steps[0]?.at ?? Infinity);
      for (const flight of flights) {
        if (!show.includes(flight.purpose) || flight.start < earliest) continue;
        moments.push({ at: flight.start, begins: flight }, { at: flight.end, ends: flight });
        const isCounted = isDelivered(flight) && (flight.kind === "yes" || isProgress(flight));
        if (isCounted) moments.push({ at: flight.end + 0.9, hold: HOLD_FOR_COUNT, after: flight });
      }
    }
    const inside = moments.filter(({ at }) => at >= from && at <= to);
    const featured = this.spread(
      inside.sort((one, other) => one.at - other.at),
      speedAt,
    );
    this.arrange(flights, featured);
    this.featured = this.shown.filter((one) => one.isFeatured);
  }

  /** Returns the flights that have got their slow motion. */
  private spread(moments: Moment[], speedAt: (time: number) => number): Set<Flight> {
    const begun = new Map<Flight, number>();
    let [time, screen] = [moments[0]!.at, 0];
    let budget = { until: -1, left: 0 };
    for (const { at, begins, ends, hold, after } of moments) {
      if (at >= budget.until) budget = { until: at + TEN_SECONDS, left: SLOW_MOTION_MAX };
      const usual = screen + (at - time) / 1000 / speedAt(time);
      let wanted = usual;
      if (ends && begun.has(ends)) wanted = begun.get(ends)! + SLOW_FLIGHT;
      if (hold && (!after || begun.has(after))) wanted = screen + hold;
      budget.left -= Math.max(0, wanted - usual);
      [time, screen] = [at, Math.max(usual, wanted)];
      if (begins && budget.left > 0) begun.set(begins, screen);
      if (this.times.at(-1) === time) this.screens[this.screens.length - 1] = screen;
      else [this.times[this.times.length], this.screens[this.screens.length]] = [time, screen];
    }
    return new Set(begun.keys());
  }

  /** Of the other messages, a link shows one at a time in each direction. */
  private arrange(flights: Flight[], featured: Set<Flight>): void {
    const busyUntil = new Map<string, number>();
    for (const flight of flights) {
      const isFeatured = featured.has(flight);
      const start = this.screenAt(flight.start);
      const end = Math.max(this.screenAt(flight.end), start + QUICK_FLIGHT);
      const link = `${flight.from} ${flight.to}`;
      if (!isFeatured && start < (busyUntil.get(link) ?? -Infinity)) continue;
      if (!isFeatured) busyUntil.set(link, end);
      this.shown.push({ flight, start, end, isFeatured });
      this.starts.push(start);
      this.reaches.push(Math.max(end, this.reaches.at(-1) ?? 0));
    }
  }

  screenAt(time: number): number {
    return interpolate(this.times, this.screens, time);
  }

  timeAt(screen: number): number {
    return interpolate(this.screens, this.times, screen);
  }

  /** Simulated seconds per second, over the next moment on the screen. */
  speedAt(time: number): number {
    const screen = Math.min(this.screenAt(time), this.screens.at(-1)! - 50);
    return (this.timeAt(screen + 50) - this.timeAt(screen)) / 50_000;
  }

  /** The messages that are on their way, or have ended within `linger` ms. */
  flightsAt(screen: number, linger = 0): ShownFlight[] {
    const found: ShownFlight[] = [];
    let index = lastBefore(this.starts, screen);
    for (; index >= 0 && this.reaches[index]! + linger > screen; index--) {
      if (this.shown[index]!.end + linger > screen) found.push(this.shown[index]!);
    }
    return found.reverse();
  }
}

/** A time at which the pace may change. */
interface Moment {
  at: number;
  begins?: Flight;
  ends?: Flight;
  /** It takes this long on the screen to get here, if the flight `after` is in slow motion. */
  hold?: number;
  after?: Flight;
}

function interpolate(keys: number[], values: number[], key: number): number {
  const index = lastBefore(keys, key);
  if (index < 0) return values[0]!;
  if (index === keys.length - 1) return values[index]!;
  const part = (key - keys[index]!) / (keys[index + 1]! - keys[index]!);
  return values[index]! + part * (values[index + 1]! - values[index]!);
}
