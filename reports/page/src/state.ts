// The state that all panels share: the time that they show.

import { batch, computed, signal } from "@preact/signals";

import { lastBefore, type Events, type Report } from "./report";

export const report = signal<Report>(undefined!);
/** The time at which everything is shown, in µs. Slow motion needs fractions. */
export const cursor = signal(0);
/** How far a live run has come. What happens later is not shown. */
export const horizon = signal(Infinity);
/** The event at the cursor that was chosen, as there may be several. */
const chosen = signal(-1);
/** The event whose causes are shown. */
export const explained = signal(-1);

/** The chosen event, or else the last one before the cursor. */
export const current = computed(() => {
  const { at } = report.value.story.events;
  if (at[chosen.value] === cursor.value) return chosen.value;
  return lastBefore(at, cursor.value);
});

export function isDecisive(events: Events, index: number): boolean {
  return events.kinds[index] !== ".";
}

export function moveTo(time: number): void {
  cursor.value = Math.min(Math.max(time, 0), report.value.story.end);
  horizon.value = Math.max(horizon.value, cursor.value);
}

/** Shows another run. */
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
  moveTo(report.value.story.events.at[event]!);
}

/** Goes to the next decisive event, or to the next event of any kind. */
export function step(by: 1 | -1, any = false): void {
  const { events } = report.value.story;
  let next = current.value;
  // Between two events, the one before the cursor is the next on the way back.
  if (by === -1 && events.at[next] !== cursor.value) next += 1;
  do next += by;
  while (next >= 0 && next < events.at.length && !any && !isDecisive(events, next));
  if (next >= 0 && next < events.at.length) choose(next);
  else moveTo(by === 1 ? report.value.story.end : 0);
}
