// The lesson page. Each step plays back part of a run, and some steps first ask the learner to
// predict the outcome.

import { batch, useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect } from "preact/hooks";

import { ChallengePage } from "./challenge";
import type { LessonEntry } from "../shared/contents";
import { lessons, loadLesson, loadScenes, optionsOf } from "./course";
import type { Answer, Lesson, Scenes } from "./course";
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
import { Outcome } from "./outcome";
import { findEntry, note, questionOf, setBookmark } from "./progress";
import { isProjector } from "./projector";
import { Inline, Paragraphs } from "../shared/prose";
import { isForLearners } from "../shared/sentence";
import { ShareStep } from "../playground/share";
import { cursor, moveTo, report, show } from "../shared/state";
import { stepToMessage } from "../shared/stepping";
import { Phases, StepViews } from "./step-views";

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
  const placeOf = (to: number): string => (to >= count ? "end" : String(to + 1));
  const address = (to: number): string => `#lesson/${entry.name}/${placeOf(to)}`;
  const position = lessons.value.findIndex(({ name }) => name === entry.name);
  const [preceding, following] = [lessons.value[position - 1], lessons.value[position + 1]];
  const [back, next] = [
    index > 0 ? address(index - 1) : "#lessons",
    index < count ? address(index + 1) : following ? `#lesson/${following.name}` : "#lessons",
  ];
  useLayoutEffect(() => {
    if (lesson.value) setBookmark(entry.name, placeOf(index));
  }, [lesson.value, index]);
  // Presentation remotes send PageDown and PageUp. They cannot operate the list of lessons.
  useKeys({
    PageUp: () => {
      if (index > 0) location.hash = back;
      else if (lesson.value && preceding) location.hash = `#lesson/${preceding.name}/end`;
    },
    PageDown: () => {
      if (lesson.value && index === count && following) location.hash = next;
    },
  });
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
  const shownScene = loaded.value?.scenes.find((scene) => scene.step === loaded.value!.index);
  const answer = own && shownScene!.answer;
  const question = step.prediction && questionOf(lesson, index + 1, step.prediction.question);
  const first = question ? (findEntry(question)?.predicted ?? null) : null;

  useLayoutEffect(() => {
    let isCurrent = true;
    // A teacher asks every class anew.
    const isRestored = first !== null && !isProjector.value;
    predicted.value = isRestored ? first : undefined;
    hasEnded.value = false;
    isWaiting.value = false;
    loadScenes(entry.source, step.variant).then((scenes) => {
      if (!scenes || !isCurrent) return;
      const { from, to } = scenes.scenes.find((scene) => scene.step === index)!;
      batch(() => {
        scene.value = { from, to, show: step.show, about: step.subject };
        show(scenes.report, isRestored ? to : from);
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
    if (isOver) hasEnded.value = true;
  }, [isOver, index]);

  const predict = (guess: Answer | null): void => {
    if (!own || !isAsking) return;
    note(question!, guess, answer!);
    predicted.value = guess;
    play();
  };
  const askAgain = (): void => {
    if (!own) return;
    isPlaying.value = hasEnded.value = false;
    predicted.value = undefined;
    moveTo(scene.value!.from);
  };
  /** Like a slide's animation, a step is finished before the next one is shown. */
  const advance = (): void => {
    if (!own) return;
    if (isAsking) predict(null);
    else if (hasEnded.value) location.hash = next;
    else moveTo(scene.value!.to);
  };
  useKeys({
    ArrowRight: () => (location.hash = next),
    ArrowLeft: () => (location.hash = back),
    PageDown: advance,
  });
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
                <button class="plain" onClick={() => (isAsking ? predict(null) : askAgain())}>
                  {t(isAsking ? "site-just-show-me" : "lesson-ask-again")}
                </button>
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
            first={first}
          />
        )}
      </div>
      <nav class="row turning" aria-label={t("site-lesson")}>
        <a class="button" href={back}>
          {t("site-back")}
        </a>
        <a class={`button next ${hasEnded.value ? "primary" : ""}`} href={next}>
          {t("lesson-next-step")}
        </a>
      </nav>
      <div class="screen fitted" data-step={own && `${entry.name}/${index + 1}`}>
        {shownScene && <Phases lesson={lesson} changes={shownScene.phases} />}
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
