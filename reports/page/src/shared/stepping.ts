// Steps through a run message by message. Playback keeps a message on screen for longer than it
// flies, so that it can be seen. After a step, the diagram shows only what is really in flight.

import { batch, effect, signal } from "@preact/signals";

import { isPlaying, scene } from "./playback";
import type { Recording } from "./report";
import { isHeldAt, movementOf, USUAL_FLIGHT, type Flight } from "./scene/flights";
import type { ShownFlight } from "./scene/pace";
import { cursor, moveTo, report } from "./state";

export type MessageFilter = (flight: Flight) => boolean;

/** The part of a link on which a stopped message is drawn, so that its label clears both nodes. */
export const STOPPED = { from: 0.36, to: 0.7 };

/** The messages that the user is stepping through, until playback or another lesson step starts. */
export const followed = signal<MessageFilter | undefined>(undefined);
scene.subscribe(() => (followed.value = undefined));
effect(() => {
  if (isPlaying.value) followed.value = undefined;
});

export function stopAt(time: number, filter: MessageFilter): void {
  batch(() => {
    isPlaying.value = false;
    followed.value = filter;
    moveTo(time);
  });
}

/** Stops when the next or previous message has just been sent, or at `edge` if there is none. */
export function stepToMessage(by: 1 | -1, filter: MessageFilter, edge: number): void {
  const flights = movementOf(report.value.recording).flights.filter(filter);
  const flight =
    by === 1
      ? flights.find(({ start }) => start > cursor.value)
      : flights.findLast(({ start }) => start < cursor.value);
  stopAt(flight?.start ?? edge, filter);
}

/** The followed messages that are moving at `time`. */
export function inFlightAt(recording: Recording, time: number): Flight[] {
  const filter = followed.value;
  if (!filter) return [];
  return movementOf(recording).flights.filter(
    (flight) =>
      flight.start <= time && time < flight.end && !isHeldAt(flight, time) && filter(flight),
  );
}

/** The messages to draw in place of those of playback, while the user is stepping. */
export function steppedFlights(recording: Recording, screen: number): ShownFlight[] | undefined {
  if (!followed.value) return undefined;
  return inFlightAt(recording, cursor.value).map((flight) => {
    const end = flight.hold ? flight.hold.at + USUAL_FLIGHT : flight.end;
    const progress = (cursor.value - flight.start) / (end - flight.start);
    const start = screen - (STOPPED.from + progress * (STOPPED.to - STOPPED.from));
    return { flight, start, end: start + 1, isFeatured: true };
  });
}
