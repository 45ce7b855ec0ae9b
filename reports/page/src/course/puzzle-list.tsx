// The list of puzzles, with the learner's progress.

import { contents } from "../shared/contents";
import { score } from "./progress";
import { say, t } from "../shared/language";

export function PuzzleList() {
  const { puzzles } = contents;
  if (puzzles.length === 0) return null;
  const solved = puzzles.filter(({ name }) => score(name).isSolved);
  const progress = t("course-progress", { solved: solved.length, total: puzzles.length });
  return (
    <section>
      <h2>
        {t("puzzle-puzzles")} <small>{progress}</small>
      </h2>
      <progress max={puzzles.length} value={solved.length} aria-label={progress} />
      <ol class="contents">
        {puzzles.map((puzzle, index) => (
          <li>
            <a href={`#puzzle/${puzzle.name}`}>
              {solved.includes(puzzle) ? <i class="right">✓</i> : <i>{index + 1}</i>}
              <b>{say(puzzle.title)}</b>
              <small>{t("puzzle-length", { count: puzzle.solution.actions.length })}</small>
            </a>
          </li>
        ))}
      </ol>
    </section>
  );
}

export function Puzzles() {
  return (
    <>
      <h1 tabIndex={-1}>{t("puzzle-heading")}</h1>
      <p class="lead">{t("puzzle-lead")}</p>
      <div class="course">
        <PuzzleList />
      </div>
    </>
  );
}
