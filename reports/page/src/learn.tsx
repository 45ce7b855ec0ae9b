// The list of lessons.

import { useSignal } from "@preact/signals";

import type { LessonEntry } from "./contents";
import { addLessons, exportAnswers, lessons, score } from "./course";
import { FileInput } from "./file-input";
import { say, t } from "./language";

const isSolved = ({ name }: LessonEntry) => score(name).isSolved;

function Course() {
  const chapters: LessonEntry[][] = [];
  for (const lesson of lessons.value) {
    if (lesson.chapter || chapters.length === 0) chapters.push([]);
    chapters.at(-1)!.push(lesson);
  }
  const next = lessons.value.find((lesson) => !isSolved(lesson));
  return (
    <>
      {next && (
        <a class="button primary continue" href={`#lesson/${next.name}`}>
          {t(lessons.value.some(isSolved) ? "course-continue" : "course-start", {
            title: say(next.title),
          })}
        </a>
      )}
      <div class="course">
        {chapters.map((chapter) => (
          <Chapter chapter={chapter} />
        ))}
      </div>
    </>
  );
}

function Chapter({ chapter }: { chapter: LessonEntry[] }) {
  const title = chapter[0]!.chapter;
  const [solved, total] = [chapter.filter(isSolved).length, chapter.length];
  const progress = t("course-progress", { solved, total });
  return (
    <section>
      <h2>
        {title ? say(title) : t("site-lessons")} <small>{progress}</small>
      </h2>
      <progress max={total} value={solved} aria-label={progress} />
      <ol class="contents">
        {chapter.map((lesson) => {
          const { right, decided, isSolved } = score(lesson.name);
          return (
            <li>
              <a href={`#lesson/${lesson.name}`}>
                <i class={isSolved ? "right" : ""}>
                  {isSolved ? "✓" : lessons.value.indexOf(lesson) + 1}
                </i>
                <b>{say(lesson.title)}</b>
                <small>
                  {decided > 0 && (
                    <em>{t("lesson-score", { correct: right, total: decided })} · </em>
                  )}
                  {t("lesson-minutes", { count: lesson.minutes })}
                </small>
              </a>
            </li>
          );
        })}
      </ol>
    </section>
  );
}

export function Lessons() {
  const learner = useSignal("");
  return (
    <>
      <h1 tabIndex={-1}>{t("lesson-predict-then-watch-happen")}</h1>
      <p class="lead">{t("lesson-each-lesson-asks-what")}</p>
      <Course />
      <h2>{t("site-for-class")}</h2>
      <div class="inputs">
        <div class="row">
          <input
            type="text"
            aria-label={t("lesson-your-name")}
            placeholder={t("lesson-your-name")}
            onInput={(event) => (learner.value = event.currentTarget.value)}
          />
          <button class="button" onClick={() => exportAnswers(learner.value.trim())}>
            {t("lesson-export-my-answers")}
          </button>
          <span class="hint">{t("lesson-csv-file-for-your")}</span>
        </div>
        <FileInput
          onFiles={async (files) => {
            const name = await addLessons(files);
            if (name) location.hash = `#lesson/${name}`;
          }}
        >
          <b>{t("site-open-lesson-your-own")}</b>
          <span class="hint">{t("site-lesson-two-files-name")}</span>
        </FileInput>
      </div>
    </>
  );
}
