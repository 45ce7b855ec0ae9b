// Maps simulated time to screen time. A message takes a fraction of a millisecond and a timeout
// takes many seconds, so the animation slows down for important messages and speeds through the
// rest. The order of events never changes.

import { isOutage, lastBefore, type Purpose, type Report } from "../report";
import { isDelivered, isProgress, movementOf, type Flight } from "./flights";

/** The flight time of a message in slow motion and at normal speed. All screen times are in ms. */
const SLOW_FLIGHT = 900;
const QUICK_FLIGHT = 380;
/** How long the animation pauses for a scenario step, and for a counted vote. */
const HOLD_FOR_STEP = 1100;
const HOLD_FOR_COUNT = 500;
/** The maximum amount of slow motion per ten simulated seconds. */
const SLOW_MOTION_MAX = 16_000;
const TEN_SECONDS = 10e6;
/** The duration limits of a lesson step, excluding slow motion. */
const SCENE = { shortest: 1200, longest: 6000 };
/** The speed-up over real time during a client outage. */
const HURRY = 4;

/** A time range of a run, and the kinds of message to highlight in it. */
export interface Scene {
  from: number;
  to: number;
  show: Purpose[];
  /** The nodes to highlight. */
  about: string[];
}

/** A message with its start and end in screen time. */
export interface ShownFlight {
  flight: Flight;
  start: number;
  end: number;
  isFeatured: boolean;
}

export class Pace {
  /** Matching points in simulated time and screen time, with linear interpolation in between. */
  private times: number[] = [];
  private screens: number[] = [];
  private shown: ShownFlight[] = [];
  private starts: number[] = [];
  /** The running maximum of the end times in `shown`. */
  private reaches: number[] = [];
  readonly featured: ShownFlight[];

  /** If `speed` is given, in simulated seconds per second, playback runs at that constant rate. */
  constructor(report: Report, scene: Scene | undefined, speed?: number) {
    const { recording } = report;
    const { from, to, show } = scene ?? { from: 0, to: recording.end, show: ["votes" as Purpose] };
    // `HeldMessages` draws the flights that a hold stops.
    const flights = movementOf(recording).flights.filter(
      (flight) => flight.start >= from && flight.start < to && !flight.hold,
    );
    const length = (to - from) / 1000;
    const ofScene = length / Math.min(Math.max(length, SCENE.shortest), SCENE.longest);
    const waits = report.lanes.flatMap((lane) => lane.bars.filter(isOutage));
    const isWaiting = (time: number) => waits.some((bar) => bar.from <= time && time < bar.to);
    const speedAt = (time: number) => speed ?? (scene ? ofScene : isWaiting(time) ? HURRY : 1);

    const moments: Moment[] = [{ at: from }, { at: to }];
    if (!speed) {
      if (!scene) moments.push(...waits.flatMap((bar) => [{ at: bar.from }, { at: bar.to }]));
      for (const { at } of recording.steps)
        moments.push({ at }, { at: at + 1, hold: HOLD_FOR_STEP });
      // Outside lessons, do not show cluster startup in slow motion.
      const earliest = scene ? from : (recording.steps[0]?.at ?? Infinity);
      for (const flight of flights) {
        if (!show.includes(flight.purpose) || flight.start < earliest) continue;
        moments.push({ at: flight.start, begins: flight }, { at: flight.end, ends: flight });
        const isCounted = isDelivered(flight) && (flight.kind === "yes" || isProgress(flight));
        if (isCounted) moments.push({ at: flight.end + 0.9, hold: HOLD_FOR_COUNT, after: flight });
      }
    }
    const inside = moments.filter(({ at }) => at >= from && at <= to);
    const featured = this.spread(
      inside.sort((a, b) => a.at - b.at),
      speedAt,
    );
    this.arrange(flights, featured);
    this.featured = this.shown.filter((shown) => shown.isFeatured);
  }

  /** Builds the time mapping, and returns the flights that are shown in slow motion. */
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

  /**
   * Selects the flights to draw. Apart from featured messages, each link shows one message at a
   * time per direction.
   */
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

  /**
   * The current playback speed in simulated seconds per second, over the next 50 ms of screen time.
   */
  speedAt(time: number): number {
    const screen = Math.min(this.screenAt(time), this.screens.at(-1)! - 50);
    return (this.timeAt(screen + 50) - this.timeAt(screen)) / 50_000;
  }

  /** The messages that are in flight or ended within the last `linger` ms. */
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
  /**
   * The screen time taken to reach this moment. If `after` is set, it applies only when that flight
   * is in slow motion.
   */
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
