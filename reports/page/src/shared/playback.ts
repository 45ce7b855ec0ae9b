// Playback: advances the cursor as real time passes.

import { computed, effect, signal } from "@preact/signals";

import type { Report } from "./report";
import { Pace, type Scene } from "./scene/pace";
import { cursor, moveTo, report } from "./state";

/** Playback speeds in simulated seconds per second. `undefined` means automatic: see `Pace`. */
export const SPEEDS = [undefined, 0.1, 0.3, 1, 3, 10, 30, 100];
/**
 * The maximum time that one frame advances, in ms. Hidden tabs get no frames, so this lets playback
 * resume where it stopped.
 */
const FRAME_MAX = 250;

export const speed = signal<number | undefined>(undefined);
/** The part of the run that the current lesson step shows. */
export const scene = signal<Scene | undefined>(undefined);
export const isPlaying = signal(false);
/** Playback is suspended while the simulator computes the rest of the run. */
export const isWaiting = signal(false);

export const pace = computed(() => paceOf(report.value));
const range = computed(() => scene.value ?? { from: 0, to: report.value.recording.end });
export const isAtEnd = computed(() => cursor.value >= range.value.to);

export function paceOf(run: Report): Pace {
  return new Pace(run, scene.value, scene.value ? undefined : speed.value);
}

export function prefersReducedMotion(): boolean {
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
