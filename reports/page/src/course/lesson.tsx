// The lesson page. Each step plays back part of a run, and some steps first ask the learner to
// predict the outcome.

import { batch, useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect } from "preact/hooks";

import { ChallengePage } from "./challenge";
import type { LessonEntry } from "../shared/contents";
import { lessons, loadLesson, loadScenes, note, optionsOf } from "./course";
import type { Answer, Lesson, Prediction, Scenes } from "./course";
import { PlayButton, Time } from "../shared/cursor-bar";
import { useKeys } from "../shared/keys";
import { say, t } from "../shared/language";
import { encodeLink, linkTo } from "../shared/link";
import {
  isAtEnd,
  isPlaying,
  isWaiting,
  pace,
  playOrPause,
  prefersReducedMotion,
  scene,
} from "../shared/playback";
import { Inline, Paragraphs } from "../shared/prose";
import { isForLearners } from "../shared/sentence";
import { ShareStep } from "../playground/share";
import { cursor, moveTo, report, show } from "../shared/state";
import { stepToMessage } from "../shared/stepping";
import { StepViews } from "./step-views";

/** The number of slider positions. */
const NOTCHES = 200;

/** `place` is a step number or `end`. */
export function LessonPage({ entry, place }: { entry: LessonEntry; place: string }) {
  const lesson = useSignal<Lesson | undefined>(undefined);
  useEffect(() => void loadLesson(entry.source).then((loaded) => (lesson.value = loaded)), []);
  useLayoutEffect(() => {
    isForLearners.value = true;
    return () => void (isForLearners.value = false);
  }, []);
  const count = lesson.value?.steps.length ?? 0;
  const index = place === "end" ? count : Math.min(Math.max(0, parseInt(place) - 1 || 0), count);
  const address = (to: number) => `#lesson/${entry.name}/${to >= count ? "end" : to + 1}`;
  const following = lessons.value[lessons.value.indexOf(entry) + 1];
  const [back, next] = [
    index > 0 ? address(index - 1) : "#lessons",
    index < count ? address(index + 1) : following ? `#lesson/${following.name}` : "#lessons",
  ];
  const Heading = index === count && lesson.value?.challenge ? "h2" : "h1";
  return (
    <div class="lesson">
      <div class="title">
        <Heading tabIndex={-1}>{say(entry.title)}</Heading>
        {index < count && <ShareStep entry={entry} step={index + 1} />}
        <nav class="steps" aria-label={t("timeline-steps")}>
          {Array.from({ length: count && count + 1 }, (_, to) => (
            <a
              href={address(to)}
              aria-label={to < count ? t("lesson-step", { number: to + 1 }) : t("site-your-turn")}
              aria-current={to === index ? "step" : undefined}
            />
          ))}
        </nav>
      </div>
      {lesson.value &&
        (index < count ? (
          <Step entry={entry} lesson={lesson.value} index={index} back={back} next={next} />
        ) : (
          <ChallengePage entry={entry} lesson={lesson.value}>
            <a class="next" href={next}>
              {following
                ? t("lesson-next", { title: say(following.title) })
                : t("lesson-all-lessons")}
            </a>
          </ChallengePage>
        ))}
    </div>
  );
}

interface StepProps {
  entry: LessonEntry;
  lesson: Lesson;
  index: number;
  back: string;
  next: string;
}

function play(): void {
  if (prefersReducedMotion()) moveTo(scene.value!.to);
  else isPlaying.value = true;
}

function Step({ entry, lesson, index, back, next }: StepProps) {
  const step = lesson.steps[index]!;
  /** The most recently loaded step. Its diagram stays visible until the next step has loaded. */
  const loaded = useSignal<(Scenes & { index: number }) | undefined>(undefined);
  /** The learner's prediction, or `null` if they skipped the question. */
  const predicted = useSignal<Answer | null | undefined>(undefined);
  const hasEnded = useSignal(false);
  const own = loaded.value?.index === index ? loaded.value : undefined;
  const shown = loaded.value && lesson.steps[loaded.value.index];
  const isAsking = step.prediction !== null && predicted.value === undefined;
  const answer = own?.scenes.find((scene) => scene.step === index)!.answer;

  useLayoutEffect(() => {
    let isCurrent = true;
    [predicted.value, hasEnded.value] = [undefined, false];
    isWaiting.value = false;
    loadScenes(entry.source, step.variant).then((scenes) => {
      if (!scenes || !isCurrent) return;
      const { from, to } = scenes.scenes.find((scene) => scene.step === index)!;
      batch(() => {
        scene.value = { from, to, show: step.show, about: step.subject };
        show(scenes.report, from);
        loaded.value = { ...scenes, index };
        if (!step.prediction) play();
      });
      const following = lesson.steps[index + 1];
      if (following) loadScenes(entry.source, following.variant);
    });
    return () => void (isCurrent = isPlaying.value = false);
  }, [index]);
  const isOver = own !== undefined && !isAsking && isAtEnd.value;
  useLayoutEffect(() => {
    if (!isOver) return;
    hasEnded.value = true;
    if (step.prediction && predicted.value !== null && predicted.value !== undefined) {
      note(lesson, index + 1, step.prediction.question, predicted.value, answer!);
    }
  }, [isOver]);

  const predict = (guess: Answer | null) => {
    if (!own || !isAsking) return;
    predicted.value = guess;
    play();
  };
  const stepIn = async () => {
    const link = { ...linkTo({ scenario: own!.scenario }), time: cursor.value };
    location.hash = await encodeLink(link);
  };
  return (
    <div class="stage">
      <div class="words">
        <div aria-live="polite">
          <Paragraphs text={step.text} />
          {step.prediction && (
            <div class={`question box ${isAsking ? "" : "answered"}`}>
              <p id="question">
                <Inline text={step.prediction.question} />
              </p>
              <div class="row" role="group" aria-labelledby="question">
                {[...optionsOf(step.prediction)].map(([guess, label]) => (
                  <button
                    class="button"
                    aria-pressed={predicted.value === guess}
                    aria-disabled={!own || !isAsking}
                    onClick={() => predict(guess)}
                  >
                    {label}
                  </button>
                ))}
                {isAsking && (
                  <button class="plain" onClick={() => predict(null)}>
                    {t("site-just-show-me")}
                  </button>
                )}
              </div>
            </div>
          )}
        </div>
      </div>
      <div class="outcome" aria-live="polite">
        {step.prediction && own && hasEnded.value && (
          <Outcome
            prediction={step.prediction}
            answer={answer!}
            predicted={predicted.value ?? null}
          />
        )}
      </div>
      <Turning back={back} next={next} isReady={hasEnded.value} onPlay={() => predict(null)} />
      <div class="screen fitted" data-step={own && `${entry.name}/${index + 1}`}>
        {shown && <StepViews key={shown.variant} report={report.value} picture={shown.picture} />}
        {own && !isAsking ? <Transport /> : <p class="before">{own && t("picture-before")}</p>}
      </div>
      {own && (
        <details class="key-to-picture">
          <summary>{t("picture-how-read-picture")}</summary>
          {step.picture.includes("cluster") && <p>{t("picture-legend")}</p>}
          <button class="plain" onClick={stepIn}>
            {t("lesson-open-run")}
          </button>
        </details>
      )}
    </div>
  );
}

interface OutcomeProps {
  prediction: Prediction;
  answer: Answer;
  predicted: Answer | null;
}

function Outcome({ prediction, answer, predicted }: OutcomeProps) {
  return (
    <>
      <p class="answer">
        <b>{optionsOf(prediction).get(answer)}</b>{" "}
        {predicted === answer && <span class="right">✓ {t("lesson-as-you-predicted")}</span>}
        {predicted !== null && predicted !== answer && (
          <span class="wrong">✕ {t("lesson-not-as-you-predicted")}</span>
        )}
      </p>
      <Paragraphs text={prediction.reason} />
    </>
  );
}

interface TurningProps {
  back: string;
  next: string;
  isReady: boolean;
  onPlay: () => void;
}

/** Navigation between steps. Presentation remotes send PageDown and PageUp. */
function Turning({ back, next, isReady, onPlay }: TurningProps) {
  const forward = () => (location.hash = next);
  useKeys({
    ArrowRight: forward,
    ArrowLeft: () => (location.hash = back),
    PageUp: () => (location.hash = back),
    PageDown: () => (isReady || isPlaying.value ? forward() : (onPlay(), play())),
  });
  return (
    <nav class="row turning" aria-label={t("site-lesson")}>
      <a class="button" href={back}>
        {t("site-back")}
      </a>
      <a class={`button next ${isReady ? "primary" : ""}`} href={next}>
        {t("lesson-next-step")}
      </a>
    </nav>
  );
}

/** Jumps to the next or previous slow-motion message. */
function stepInScene(by: 1 | -1): void {
  const featured = new Set(pace.value.featured.map(({ flight }) => flight));
  const { from, to } = scene.value!;
  stepToMessage(by, (flight) => featured.has(flight), by === 1 ? to : from);
}

export function Transport() {
  useKeys({ p: playOrPause, ",": () => stepInScene(-1), ".": () => stepInScene(1) });
  const length = pace.value.screenAt(scene.value!.to);
  return (
    <div class="transport">
      <PlayButton />
      <button aria-label={t("site-previous-message")} onClick={() => stepInScene(-1)}>
        ‹
      </button>
      <button aria-label={t("site-next-message")} onClick={() => stepInScene(1)}>
        ›
      </button>
      <input
        type="range"
        aria-label={t("events-time")}
        max={NOTCHES}
        value={(NOTCHES * pace.value.screenAt(cursor.value)) / length}
        onInput={(event) => {
          isPlaying.value = false;
          moveTo(pace.value.timeAt((event.currentTarget.valueAsNumber / NOTCHES) * length));
        }}
      />
      <Time />
    </div>
  );
}
