// The last page of a lesson: the takeaway rule, and a playground challenge that the simulator
// grades.

import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";

import { ask, type Fork } from "../shared/backend";
import type { LessonEntry } from "../shared/contents";
import { note, type Challenge, type Lesson } from "./course";
import { active, open } from "../playground/forks";
import { say, t } from "../shared/language";
import { linkTo } from "../shared/link";
import { Live } from "../playground/live";
import { isPlaying } from "../shared/playback";
import { Inline, Paragraphs } from "../shared/prose";
import { columnAt, valueAt, type Recording } from "../shared/report";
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

interface Marks {
  goals: boolean[];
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

function Attempt({ entry, lesson, challenge, children }: Props & { challenge: Challenge }) {
  const options = useSignal(challenge.choices.map(() => 0));
  const isOpen = useSignal(false);
  const marked = useSignal<(Marks & { fork: Fork }) | undefined>(undefined);
  const start = async () => {
    const subject = { challenge: { lesson: entry.source, options: options.value } };
    const run = await open(linkTo(subject));
    if (!run) return;
    if (challenge.moves > 0) moveTo(readyAt(run.report.recording));
    isOpen.value = true;
  };
  useEffect(() => void start(), [options.value]);
  const fork = isOpen.value ? active.value.fork : undefined;
  const marks = marked.value?.fork === fork ? marked.value : undefined;
  const mark = async () => {
    isPlaying.value = false;
    const request = { lesson: entry.source, options: options.value, fork: fork! };
    const answer = await ask<Marks>({ mark: request });
    if (!answer) return;
    marked.value = { ...answer, fork: fork! };
    moveTo(Infinity);
    if (answer.is_solved) note(lesson, "challenge", challenge.text, true, true);
  };
  const moves = fork ? movesOf(fork) : 0;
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
                    (options.value = options.value.with(index, currentTarget.selectedIndex))
                  }
                >
                  {choice.options.map((option) => (
                    <option>{say(option.text).replaceAll("`", "")}</option>
                  ))}
                </select>
              </label>
            ))}
            <b>{t("picture-goals")}</b>
            <ul class="goals">
              {challenge.goals.map((goal, index) => (
                <Goal isReached={marks?.goals[index]}>
                  <Inline text={goal.text} />
                </Goal>
              ))}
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
              <button class="plain" onClick={start}>
                {t("site-start-again")}
              </button>
            </div>
            <p role="status" class={marks?.is_solved ? "right" : "wrong"}>
              {marks && <b>{t(marks.is_solved ? "site-solved" : "site-not-yet-start-again")}</b>}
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
