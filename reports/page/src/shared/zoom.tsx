// The time range that the timeline and the charts show. It always contains the cursor.

import { batch, computed, effect, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";

import { useKeys } from "./keys";
import { t } from "./language";
import { cursor, moveTo, report } from "./state";

/** The shortest range, in µs. */
const LENGTH_MIN = 4000;
/** The zoom factor of a button or a key. */
const STEP = 3;

export interface TimeRange {
  from: number;
  to: number;
}

/** The time at a fraction of a range's length, limited to the range. */
export function timeAt({ from, to }: TimeRange, fraction: number): number {
  return Math.min(Math.max(from + fraction * (to - from), from), to);
}

/** `undefined` stands for the whole run, whose length can change in the playground. */
const zoomed = signal<TimeRange | undefined>(undefined);

export const visibleRange = computed(
  () => zoomed.value ?? { from: 0, to: report.value.recording.end },
);

function setRange(start: number, length: number): void {
  const { end } = report.value.recording;
  const from = Math.max(0, Math.min(start, end - length));
  zoomed.value = Math.round(length) < end ? { from, to: from + length } : undefined;
}

/** Zooms in by `factor`, so that the cursor stays in its place. */
export function zoomBy(factor: number): void {
  const { from, to } = visibleRange.value;
  const length = Math.max((to - from) / factor, LENGTH_MIN);
  setRange(cursor.value - (length * (cursor.value - from)) / (to - from), length);
}

export function zoomTo({ from, to }: TimeRange): void {
  batch(() => {
    setRange(from, Math.max(to - from, LENGTH_MIN));
    if (cursor.value < from || cursor.value > to) moveTo(from);
  });
}

function reset(): void {
  zoomed.value = undefined;
}

effect(() => {
  const time = cursor.value;
  const range = zoomed.peek();
  if (!range || (range.from <= time && time <= range.to)) return;
  const length = range.to - range.from;
  setRange(time - length / 2, length);
});

export function ZoomButtons() {
  const zoomIn = () => zoomBy(STEP);
  const zoomOut = () => zoomBy(1 / STEP);
  useKeys({ "+": zoomIn, "=": zoomIn, "-": zoomOut, "0": reset });
  useEffect(() => reset, []);
  return (
    <div class="zoom" title={t("zoom-hint")}>
      <button aria-keyshortcuts="0" aria-disabled={!zoomed.value} onClick={reset}>
        {t("zoom-reset")}
      </button>
      <button aria-label={t("zoom-out")} aria-disabled={!zoomed.value} onClick={zoomOut}>
        −
      </button>
      <button aria-label={t("zoom-in")} onClick={zoomIn}>
        +
      </button>
    </div>
  );
}
