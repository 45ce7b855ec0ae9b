// The front page of the course: the first screen, the three ways on, and the list of lessons.

import { useSignal } from "@preact/signals";

import { contents, type LessonEntry } from "../shared/contents";
import { addLessons, lessons } from "./course";
import { FileInput } from "../shared/file-input";
import { FirstScreen } from "./first-screen";
import { language, say, t } from "../shared/language";
import { OpenLink } from "../shared/link-field";
import { bookmarks, exportAnswers, resumeAddress, score } from "./progress";
import { Inline } from "../shared/prose";
import { PuzzleList } from "./puzzle-list";
import { hasUnreadableItem } from "../shared/stored";

const isSolved = ({ name }: LessonEntry) => score(name).isSolved;

function Ways() {
  const unsolved = lessons.value.filter((lesson) => !isSolved(lesson));
  const [begun] = bookmarks.value.flatMap(([name]) =>
    unsolved.filter((lesson) => lesson.name === name),
  );
  const next = begun ?? unsolved[0];
  return (
    <div class="ways">
      <div class="box">
        <h2>{t("first-see")}</h2>
        <p>{t("first-see-hint")}</p>
        {next && (
          <a class="button primary" href={resumeAddress(next.name)}>
            {t(begun || lessons.value.some(isSolved) ? "course-continue" : "course-start", {
              title: say(next.title),
            })}
          </a>
        )}
      </div>
      <div class="box">
        <h2>{t("first-break")}</h2>
        <p>{t("first-break-hint")}</p>
        <a class="button" href="#puzzles">
          {t("first-puzzles")}
        </a>
      </div>
      <div class="box">
        <h2>{t("first-build")}</h2>
        <p>{t("first-build-hint")}</p>
        {contents.simulator ? (
          <a class="button" href={language.value === "ko" ? "docs/lab.ko.html" : "docs/lab.html"}>
            {t("first-lab")}
          </a>
        ) : (
          <p class="hint">
            <Inline text={{ [language.value]: t("first-lab-local") }} />
          </p>
        )}
      </div>
    </div>
  );
}

function Course() {
  const chapters: LessonEntry[][] = [];
  for (const lesson of lessons.value) {
    if (lesson.chapter || chapters.length === 0) chapters.push([]);
    chapters.at(-1)!.push(lesson);
  }
  return (
    <div class="course">
      {chapters.map((chapter) => (
        <Chapter chapter={chapter} />
      ))}
      <PuzzleList />
    </div>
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
              <a href={resumeAddress(lesson.name)}>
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
      {hasUnreadableItem.value && <pre role="alert">{t("site-storage-unreadable")}</pre>}
      <h1 class="first-sentence" tabIndex={-1}>
        {t("first-sentence")}
      </h1>
      <p class="lead">{t("first-click")}</p>
      <FirstScreen />
      <Ways />
      {!contents.simulator && (
        <p class="hint">
          <Inline text={{ [language.value]: t("course-per-address", { host: location.host }) }} />
        </p>
      )}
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
        <OpenLink />
      </div>
    </>
  );
}
