// The last page of a lesson: the takeaway rule, and a playground challenge that the simulator
// grades.

import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect } from "preact/hooks";

import { ask, isRejected, problem, type Fork } from "../shared/backend";
import type { LessonEntry } from "../shared/contents";
import { challengeAttempts, type ChallengeAttempt } from "./attempts";
import type { Challenge, Lesson } from "./course";
import { note, questionOf } from "./progress";
import { active, activeIndex, open, runs } from "../playground/forks";
import { say, t } from "../shared/language";
import { linkTo } from "../shared/link";
import { Live, RunSelector } from "../playground/live";
import { isPlaying, isWaiting } from "../shared/playback";
import { Inline, Paragraphs } from "../shared/prose";
import { columnAt, seconds, valueAt, type Recording } from "../shared/report";
import { moveTo } from "../shared/state";

interface Props {
  entry: LessonEntry;
  lesson: Lesson;
  /** The link to the next lesson or to the lesson list. */
  children: ComponentChildren;
}

export function ChallengePage(props: Props) {
  const { rule, source, challenge } = props.lesson;
  return (
    <>
      <blockquote>
        <Inline text={rule} />
        {source && (
          <details class="hint">
            <summary>{t("lesson-further-reading")}</summary>
            {source}
          </details>
        )}
      </blockquote>
      {challenge ? <Attempt {...props} challenge={challenge} /> : props.children}
    </>
  );
}

/** Mirrors `ChallengeResult` in `challenge.rs`. */
interface Marks {
  goals: boolean[];
  at: number;
  is_minimal: boolean | null;
  is_solved: boolean;
}

/** Counts the actions that use up a move. Mirrors `Fork::moves`. */
function movesOf({ actions }: Fork): number {
  return actions.filter(([, action]) => !("produce" in action || "consume" in action)).length;
}

/**
 * The first whole second at which there is a leader and every client has made progress, but no
 * later than one second before the first step.
 */
function readyAt({ samples, ensembles, clients, steps }: Recording): number {
  const isReady = (time: number, sample: number) =>
    ensembles.every((ensemble) => valueAt(ensemble.state, time)?.leader != null) &&
    clients.every((client) => columnAt(client.done, sample) > 0);
  const ready = Math.ceil((samples.find(isReady) ?? 0) / 1e6) * 1e6;
  return Math.min(ready, ...steps.map((step) => step.at - 1e6));
}

function hasMoves({ forks }: ChallengeAttempt): boolean {
  return forks.some((fork) => fork.actions.length > 0);
}

function Attempt({ entry, lesson, challenge, children }: Props & { challenge: Challenge }) {
  const options = useSignal(challenge.choices.map(() => 0));
  const isOpen = useSignal(false);
  const marked = useSignal<(Marks & { fork: Fork }) | undefined>(undefined);
  /** The last attempt with moves that the learner replaced with a new one. */
  const replaced = useSignal<ChallengeAttempt | undefined>(undefined);

  const current = (): ChallengeAttempt => ({
    options: options.value,
    forks: runs.value.map((run) => run.fork),
    active: activeIndex.value,
  });
  /** Opens an earlier attempt, or a new one. Returns whether that succeeded. */
  const load = async (chosen: number[], earlier?: ChallengeAttempt): Promise<boolean> => {
    options.value = chosen;
    const link = linkTo({ challenge: { lesson: entry.source, options: chosen } });
    const { forks, active } = earlier ?? link;
    const time = forks[active]!.actions.at(-1)?.[0];
    const run = await open({ ...link, forks, active, time });
    if (!run) return false;
    if (time === undefined && challenge.moves > 0) moveTo(readyAt(run.report.recording));
    return (isOpen.value = true);
  };
  const replace = (chosen: number[], earlier?: ChallengeAttempt): void => {
    if (hasMoves(current())) replaced.value = current();
    else if (earlier) replaced.value = undefined;
    load(chosen, earlier);
  };
  const begin = async (): Promise<void> => {
    const defaults = options.value;
    const saved = challengeAttempts.get(lesson.name);
    // After a cancellation, a new attempt would replace the saved one.
    if (saved && ((await load(saved.options, saved)) || !isRejected.value)) return;
    if ((await load(defaults)) && saved) problem.value = t("site-moves-not-restored");
  };
  useEffect(() => void begin(), []);
  useLayoutEffect(() => {
    if (isOpen.value) challengeAttempts.set(lesson.name, current());
  }, [isOpen.value, runs.value, activeIndex.value]);

  const fork = isOpen.value ? active.value.fork : undefined;
  const marks = marked.value?.fork === fork ? marked.value : undefined;
  const mark = async (): Promise<void> => {
    if (isWaiting.value) return;
    isPlaying.value = false;
    const request = { lesson: entry.source, options: options.value, fork: fork! };
    const answer = await ask<Marks>({ mark: request });
    if (!answer) return;
    marked.value = { ...answer, fork: fork! };
    moveTo(answer.at);
    if (answer.is_solved) note(questionOf(lesson, "challenge", challenge.text), true, true);
  };
  const moves = fork ? movesOf(fork) : 0;
  const earlier = replaced.value;
  return (
    <>
      <div class="task">
        <b>{t("site-your-turn")}</b>
        <Paragraphs text={challenge.text} />
      </div>
      {fork && (
        <Live>
          <section class="challenge box" aria-label={t("site-your-turn")}>
            {challenge.choices.map((choice, index) => (
              <label>
                <span>
                  <Inline text={choice.text} />
                </span>
                <select
                  onChange={({ currentTarget }) =>
                    replace(options.value.with(index, currentTarget.selectedIndex))
                  }
                >
                  {choice.options.map((option, number) => (
                    <option selected={number === options.value[index]}>
                      {say(option.text).replaceAll("`", "")}
                    </option>
                  ))}
                </select>
              </label>
            ))}
            <b>
              {marks ? t("lesson-goals-at", { time: seconds(marks.at, 0) }) : t("picture-goals")}
            </b>
            <ul class="goals">
              {challenge.goals.map((goal, index) => (
                <Goal isReached={marks?.goals[index]}>
                  <Inline text={goal.text} />
                </Goal>
              ))}
              {challenge.minimal && (
                <Goal isReached={marks?.is_minimal ?? undefined}>{t("lesson-minimal")}</Goal>
              )}
              {(challenge.moves > 0 || moves > 0) && (
                <Goal isReached={moves > challenge.moves ? false : marks && true}>
                  {t("lesson-moves", { count: moves, max: challenge.moves })}
                </Goal>
              )}
            </ul>
            <div class="row">
              <button class={`button ${marks ? "" : "primary"}`} onClick={mark}>
                {t("lesson-check")}
              </button>
              <button class="plain" onClick={() => replace(options.value)}>
                {t("site-start-again")}
              </button>
              {earlier && (
                <button class="plain" onClick={() => replace(earlier.options, earlier)}>
                  {t("lesson-previous-attempt")}
                </button>
              )}
            </div>
            {runs.value.length > 1 && <RunSelector />}
            <p role="status" class={marks?.is_solved ? "right" : "wrong"}>
              {marks && <b>{t(marks.is_solved ? "site-solved" : "site-not-yet-start-again")}</b>}
              {marks && !marks.is_solved && fork.extra_minutes > 0 && ` ${t("lesson-no-waiting")}`}
            </p>
            {children}
          </section>
        </Live>
      )}
    </>
  );
}

function Goal({ isReached, children }: { isReached?: boolean; children: ComponentChildren }) {
  const look = isReached === undefined ? "quiet" : isReached ? "right" : "wrong";
  const label = isReached === undefined ? undefined : t(isReached ? "lesson-yes" : "lesson-no");
  return (
    <li>
      <span class={look} role={label ? "img" : "none"} aria-label={label}>
        {isReached === undefined ? "○" : isReached ? "✓" : "✕"}
      </span>
      <span>{children}</span>
    </li>
  );
}
