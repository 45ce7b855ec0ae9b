// Moves the cursor as time passes.

import { computed, effect, signal } from "@preact/signals";

import type { Report } from "./report";
import { Pace, type Scene } from "./scene/pace";
import { cursor, moveTo, report } from "./state";

/** Simulated seconds per second. With `undefined`, the run decides: see `Pace`. */
export const SPEEDS = [undefined, 0.1, 0.3, 1, 3, 10, 30, 100];
/** A hidden tab gets no frames. It goes on where it was, at most this many ms later. */
const FRAME_MAX = 250;

export const speed = signal<number | undefined>(undefined);
/** What a lesson shows of the run. */
export const scene = signal<Scene | undefined>(undefined);
export const isPlaying = signal(false);
/** Time stands still while the simulator computes what follows. */
export const isWaiting = signal(false);

export const pace = computed(() => paceOf(report.value));
const range = computed(() => scene.value ?? { from: 0, to: report.value.story.end });
export const isAtEnd = computed(() => cursor.value >= range.value.to);

export function paceOf(run: Report): Pace {
  return new Pace(run, scene.value, scene.value ? undefined : speed.value);
}

export function prefersStillness(): boolean {
  return matchMedia("(prefers-reduced-motion)").matches;
}

export function playOrPause(): void {
  if (isAtEnd.value) moveTo(range.value.from);
  isPlaying.value = !isPlaying.value;
}

export function changeSpeed(by: 1 | -1): void {
  const index = SPEEDS.indexOf(speed.value) + by;
  if (index in SPEEDS) speed.value = SPEEDS[index];
}

effect(() => {
  if (!isPlaying.value || isWaiting.value) return;
  let before: number | undefined;
  let frame = requestAnimationFrame(function advance(now) {
    frame = requestAnimationFrame(advance);
    const passed = Math.min(now - (before ?? now), FRAME_MAX);
    moveTo(pace.value.timeAt(pace.value.screenAt(cursor.value) + passed));
    before = now;
    if (isAtEnd.value) isPlaying.value = false;
  });
  return () => cancelAnimationFrame(frame);
});
