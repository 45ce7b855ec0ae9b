// The site shell for lessons, playground, library and what-if. The URL fragment selects the page.

import { useSignal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";

import { cancel, problem, Status } from "../shared/backend";
import { contents, hasSources } from "../shared/contents";
import { challengeAttempts, puzzleHistories } from "../course/attempts";
import { lessons, ownLessons } from "../course/course";
import { LanguageButton, t } from "../shared/language";
import { Lessons } from "../course/learn";
import { LessonPage } from "../course/lesson";
import { Library } from "../playground/library";
import { Playground } from "../playground/live";
import { OwnFiles } from "../playground/own-files";
import { entries } from "../course/progress";
import { isProjector, toggleProjector } from "../course/projector";
import { PuzzlePage } from "../course/puzzle";
import { Puzzles } from "../course/puzzle-list";

const PAGES = [
  ["lessons", "site-lessons"],
  ["puzzles", "puzzle-puzzles"],
  ["run", "site-playground"],
  ["library", "site-library"],
  ["files", "lesson-your-cluster"],
] as const;

/** Whether browser storage has rejected some of the learner's work. */
function hasUnsavedWork(): boolean {
  return [entries, ownLessons, puzzleHistories, challengeAttempts].some((item) => !item.isSaved);
}

function parse(hash: string): string[] {
  const [page, ...rest] = hash.slice(1).split("/");
  return [
    page || (contents.starts_in_playground ? "run" : "lessons"),
    rest[0] ?? "",
    rest[1] ?? "",
  ];
}

export function Site() {
  /** `visit` counts page navigations. All steps of a lesson count as one page. */
  const address = useSignal({ parts: parse(location.hash), visit: 0 });
  useLayoutEffect(() => {
    addEventListener("hashchange", () => {
      const [parts, { parts: before, visit }] = [parse(location.hash), address.value];
      const isSame = parts[0] === "lesson" && parts[0] === before[0] && parts[1] === before[1];
      if (!isSame) cancel();
      problem.value = "";
      address.value = { parts, visit: visit + Number(!isSame) };
    });
  }, []);
  const { parts, visit } = address.value;
  const [page, name, place] = parts as [string, string, string];
  useLayoutEffect(() => document.querySelector<HTMLElement>("h1")?.focus(), [visit]);
  useLayoutEffect(() => scrollTo(0, 0), [parts]);
  const entry =
    page === "lesson" ? lessons.value.find((lesson) => lesson.name === name) : undefined;
  const puzzle =
    page === "puzzle" ? contents.puzzles.find((puzzle) => puzzle.name === name) : undefined;
  const section = page === "puzzle" ? "puzzles" : page;
  const shown = PAGES.find(([id]) => id === section)?.[0] ?? "lessons";
  const isCourse = shown === "lessons" || shown === "puzzles";
  return (
    <div class="site">
      <header class="top">
        <nav aria-label="rehearsal">
          <b>rehearsal</b>
          {PAGES.map(([to, title]) => (
            <a href={`#${to}`} aria-current={to === shown ? "page" : undefined}>
              {t(title)}
            </a>
          ))}
          {contents.simulator && <a href="docs/">{t("site-documentation")}</a>}
        </nav>
        <button
          class="plain for-projector"
          aria-pressed={isProjector.value}
          onClick={toggleProjector}
        >
          {t("site-projector")}
        </button>
        <LanguageButton />
      </header>
      <Status />
      {isCourse && hasUnsavedWork() && <pre role="alert">{t("site-work-not-saved")}</pre>}
      {page === "lesson" && !entry && <pre role="alert">{t("site-no-such-lesson")}</pre>}
      {!entry && shown === "lessons" && <Lessons key={visit} />}
      {hasSources.value && (
        <>
          {entry && <LessonPage key={visit} entry={entry} place={place} />}
          {puzzle && <PuzzlePage key={visit} puzzle={puzzle} linked={place} />}
          {!puzzle && shown === "puzzles" && <Puzzles />}
          {shown === "run" && <Playground key={visit} query={name} />}
          {shown === "library" && <Library />}
          {shown === "files" && <OwnFiles />}
        </>
      )}
    </div>
  );
}
