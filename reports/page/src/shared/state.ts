// The state shared by all panels: the report and the cursor.

import { batch, computed, signal } from "@preact/signals";

import { lastBefore, type Events, type Report } from "./report";

export const report = signal<Report>(undefined!);
/**
 * The time that all panels show, in µs. It is fractional because slow motion needs sub-µs steps.
 */
export const cursor = signal(0);
/** The latest time that playback has reached in a live run. Later events are hidden. */
export const horizon = signal(Infinity);
/** The selected event. Several events can share the cursor's timestamp. */
const chosen = signal(-1);
/** The event whose causes are shown. */
export const explained = signal(-1);

/** The selected event if it is at the cursor, otherwise the last event up to the cursor. */
export const current = computed(() => {
  const { at } = report.value.recording.events;
  if (at[chosen.value] === cursor.value) return chosen.value;
  return lastBefore(at, cursor.value);
});

export function isDecisive(events: Events, index: number): boolean {
  return events.kinds[index] !== ".";
}

export function moveTo(time: number): void {
  cursor.value = Math.min(Math.max(time, 0), report.value.recording.end);
  horizon.value = Math.max(horizon.value, cursor.value);
}

/** Switches to another run. */
export function show(run: Report, time: number, known = Infinity): void {
  batch(() => {
    report.value = run;
    horizon.value = known;
    chosen.value = explained.value = -1;
    moveTo(time);
  });
}

export function choose(event: number): void {
  chosen.value = event;
  moveTo(report.value.recording.events.at[event]!);
}

/** Moves to the next or previous key event, or to an event of any kind if `any` is set. */
export function step(by: 1 | -1, any = false): void {
  const { events } = report.value.recording;
  let next = current.value;
  // If the cursor is between two events, stepping back selects the event just before it.
  if (by === -1 && events.at[next] !== cursor.value) next += 1;
  do next += by;
  while (next >= 0 && next < events.at.length && !any && !isDecisive(events, next));
  if (next >= 0 && next < events.at.length) choose(next);
  else moveTo(by === 1 ? report.value.recording.end : 0);
}
