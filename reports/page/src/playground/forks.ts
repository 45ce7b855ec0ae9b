// Manages the playground's runs. A run is defined by a list of actions. The simulator computes the
// whole run, and the UI reveals it up to the horizon (the latest time viewed so far). An action
// before the horizon forks a new run.

import { batch, computed, signal } from "@preact/signals";

import { ask, problem, type Action, type Fork, type Subject } from "../shared/backend";
import { contents } from "../shared/contents";
import { t } from "../shared/language";
import { ACTIONS_MAX, FORKS_MAX, type Link } from "../shared/link";
import { isPlaying, isWaiting, prefersReducedMotion, scene } from "../shared/playback";
import { decodeReport, type Report } from "../shared/report";
import { cursor, horizon, moveTo, show } from "../shared/state";

/** The run is extended if less time than this is left after an action, in µs. */
const AFTERMATH = 40e6;
/** Traffic is requested starting this far before the cursor, in µs. */
const LOOK_BACK = 2e6;
/** Going back by less than this, as to the previous message, is not worth another run, in µs. */
const STEP_BACK = 1e6;

export interface Run {
  fork: Fork;
  /** The run's horizon at the time the user switched to another run. */
  horizon: number;
  name: string;
  seed: string;
  report: Report;
  fingerprint: string;
  /** Set if the scenario is a saved run, and the user has not changed it. */
  saved_run: { replay: string; message: string } | null;
  scenario: string;
  test: string;
  command: string;
  /** The names of the user's files that must be next to `scenario`. */
  files: string[];
}

export const runs = signal<Run[]>([]);
export const activeIndex = signal(0);
export const active = computed(() => runs.value[activeIndex.value]!);
/** The run that was shown before the active one. */
export const otherIndex = signal(0);
export const isComparing = signal(false);
/** The subject and seed that all runs share. */
let origin: { subject: Subject; seed?: string };

/** Whether the user has acted in any of the runs, so that discarding them would lose something. */
export function hasActions(forks: Fork[] = runs.value.map((run) => run.fork)): boolean {
  return forks.some((fork) => fork.actions.length > 0);
}

const hasLaterAction = computed(() =>
  active.value.fork.actions.some(([time]) => time > cursor.value),
);
/** Whether an action at the cursor starts another run. */
export const isInPast = computed(
  () => hasLaterAction.value || cursor.value < horizon.value - STEP_BACK,
);

/**
 * Replaces all runs with the runs in `link`. Returns the active run. `known` is the simulator's
 * response for a link with one run, if the page already has it.
 */
export async function open(link: Link, known?: object): Promise<Run | undefined> {
  const previous = origin;
  const own = (origin = { subject: link.subject, seed: link.seed });
  isPlaying.value = isComparing.value = false;
  isWaiting.value = true;
  const all: Run[] = [];
  for (const fork of link.forks) {
    const run = known ? decodeRun(known as Run, fork) : await simulate(fork, 0);
    if (origin !== own) return undefined;
    isWaiting.value = run !== undefined;
    if (!run) {
      // The earlier runs are still there.
      origin = previous;
      return undefined;
    }
    all.push({ ...run, horizon: fork.actions.at(-1)?.[0] ?? 0 });
  }
  const { report, horizon } = all[link.active]!;
  batch(() => {
    isWaiting.value = false;
    runs.value = all;
    scene.value = undefined;
    activeIndex.value = link.active;
    otherIndex.value = link.compare ?? (link.active === 0 ? all.length - 1 : link.active - 1);
    isComparing.value = link.compare !== undefined;
    show(report, link.time ?? 0, Math.max(horizon, link.time ?? 0));
    isPlaying.value = link.time === undefined && !prefersReducedMotion();
  });
  return active.value;
}

/** Returns a link to the current view. */
export function currentLink(): Link {
  const { seed, fingerprint } = active.value;
  const forks = runs.value.map((run) => run.fork);
  const { version } = contents;
  const shown = {
    active: activeIndex.value,
    time: cursor.value,
    compare: isComparing.value ? otherIndex.value : undefined,
  };
  return { subject: origin.subject, forks, seed, version, fingerprint, ...shown };
}

async function simulate(fork: Fork, trafficFrom: number): Promise<Run | undefined> {
  const traffic_from = Math.max(0, Math.floor(trafficFrom));
  const answer = await ask<Run>({ run: { ...origin, fork, traffic_from } });
  return answer && decodeRun(answer, fork);
}

function decodeRun(answer: Run, fork: Fork): Run {
  return { ...answer, fork, report: decodeReport(answer.report), horizon: 0 };
}

/**
 * Replaces the run at `index`, or appends a run. If `time` is given, moves the cursor and the
 * horizon there, which hides later events.
 */
async function replace(index: number, fork: Fork, time?: number): Promise<void> {
  if (isWaiting.value) return;
  isWaiting.value = true;
  const own = origin;
  const { from } = active.value.report.recording.traffic!;
  const run = await simulate(fork, hasTraffic.value ? from : cursor.value - LOOK_BACK);
  if (origin !== own) return;
  batch(() => {
    isWaiting.value = false;
    if (!run) return;
    run.horizon = time === undefined ? horizon.value : 0;
    runs.value = runs.value.toSpliced(index, 1, run);
    activate(index);
    if (time !== undefined) show(run.report, time, time);
  });
}

/** Whether the messages around the cursor are loaded. A busy run has too many to load at once. */
export const hasTraffic = computed(() => {
  const { traffic, end } = active.value.report.recording;
  return traffic!.from <= cursor.value && (cursor.value < traffic!.until || traffic!.until === end);
});

export function loadTraffic(): Promise<void> {
  return replace(activeIndex.value, active.value.fork);
}

export function activate(index: number): void {
  batch(() => {
    if (index !== activeIndex.value) {
      active.value.horizon = horizon.value;
      otherIndex.value = activeIndex.value;
    }
    activeIndex.value = index;
    show(active.value.report, cursor.value, active.value.horizon);
  });
}

/**
 * Applies an action in the next microsecond. The cursor follows, so actions keep their order. If
 * there is no room for the new run, asks whether it may replace the active one.
 */
export async function act(action: Action): Promise<void> {
  if (isWaiting.value) return;
  const { fork, report } = active.value;
  const at = Math.floor(cursor.value) + 1;
  const actions: Fork["actions"] = [...fork.actions.filter(([time]) => time < at), [at, action]];
  if (actions.length > ACTIONS_MAX) {
    problem.value = t("live-too-many-actions", { max: ACTIONS_MAX });
    return;
  }
  // A puzzle has a fixed length, so that its moves alone determine the result.
  const isPuzzle = origin.subject !== "served" && "puzzle" in origin.subject;
  const needsTime = !isPuzzle && at + AFTERMATH > report.recording.end;
  const extra_minutes = fork.extra_minutes + Number(needsTime);
  // A puzzle's runs are never compared, so only later moves are worth keeping.
  let index = (isPuzzle ? hasLaterAction : isInPast).value ? runs.value.length : activeIndex.value;
  if (index === FORKS_MAX) {
    isPlaying.value = false;
    if (!confirm(t("live-replace-run", { max: FORKS_MAX }))) return;
    index = activeIndex.value;
  }
  return replace(index, { extra_minutes, actions }, at);
}

/** Deletes the active run, which must not be the only one. Asks first if it has actions. */
export function deleteRun(): void {
  const [deleted, other] = [activeIndex.value, otherIndex.value];
  if (isWaiting.value) return;
  if (hasActions([active.value.fork]) && !confirm(t("live-delete-run", { number: deleted + 1 }))) {
    return;
  }
  batch(() => {
    isComparing.value = false;
    runs.value = runs.value.toSpliced(deleted, 1);
    activeIndex.value = other > deleted ? other - 1 : other;
    otherIndex.value = (activeIndex.value || runs.value.length) - 1;
    show(active.value.report, Math.min(cursor.value, active.value.horizon), active.value.horizon);
  });
}

/** Moves the cursor to just before an action, by default the last action before the cursor. */
export function goBack(
  at = active.value.fork.actions.findLast(([time]) => time <= cursor.value)?.[0],
): void {
  isPlaying.value = false;
  if (at !== undefined) moveTo(at - 1);
}

export async function extend(): Promise<void> {
  const { fork } = active.value;
  await replace(activeIndex.value, { ...fork, extra_minutes: fork.extra_minutes + 1 });
  isPlaying.value = true;
}

export function compareOrReturn(): void {
  isPlaying.value = false;
  isComparing.value = !isComparing.value && runs.value.length > 1;
}
