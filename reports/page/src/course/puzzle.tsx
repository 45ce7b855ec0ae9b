// A puzzle: the learner turns an injected bug into harm, and then watches the same moves on the
// correct server.

import { useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect, useMemo } from "preact/hooks";

import { ask, type PuzzleServer } from "../shared/backend";
import { contents, type Puzzle } from "../shared/contents";
import { describe } from "../playground/controls";
import { note, questionOf } from "./progress";
import { active } from "../playground/forks";
import { say, t } from "../shared/language";
import { LinkField } from "../shared/link-field";
import { isPlaying, isWaiting } from "../shared/playback";
import { Inline, Paragraphs } from "../shared/prose";
import { PuzzleBoard } from "./puzzle-board";
import { encodeMoves, type Moves } from "./puzzle-link";
import { PuzzleMoves } from "./puzzle-moves";
import { seconds } from "../shared/report";
import { addressOf } from "../playground/share";
import { cursor, moveTo } from "../shared/state";

interface Solved {
  kind: "solved";
  invariant: string;
  at: number;
  violated_when_correct: string[];
}

/** Mirrors `PuzzleResult` in `puzzle.rs`. */
type Result = Solved | { kind: "goal-missed" | "bug-not-needed" };

/** `linked` is the text after `#puzzle/NAME/`: the moves of a shared solution, or nothing. */
export function PuzzlePage({ puzzle, linked }: { puzzle: Puzzle; linked: string }) {
  const moves = useMemo(() => new PuzzleMoves(puzzle), []);
  const { server, isFromLink } = moves;
  const graded = useSignal<{ moves: Moves; result: Result } | undefined>(undefined);

  async function check(): Promise<void> {
    if (isWaiting.value) return;
    isPlaying.value = false;
    const actions = moves.list;
    const isOwn = !isFromLink.value;
    const fork = { extra_minutes: 0, actions };
    const result = await ask<Result>({ grade: { puzzle: puzzle.source, fork } });
    if (!result) return;
    graded.value = { moves: actions, result };
    if (result.kind !== "solved") return;
    if (isOwn) note(questionOf(puzzle, "puzzle", puzzle.goal), true, true);
    moveTo(result.at + puzzle.aftermath);
  }

  async function begin(): Promise<void> {
    await moves.begin(linked);
    if (server.value && isFromLink.value) await check();
  }
  useEffect(() => void begin(), []);
  const fork = server.value && active.value.fork;
  useLayoutEffect(() => fork && moves.adopt(), [fork]);

  const result = graded.value?.moves === moves.list ? graded.value.result : undefined;
  const solved = result?.kind === "solved" ? result : undefined;
  const number = contents.puzzles.indexOf(puzzle) + 1;
  const next = contents.puzzles[number];
  return (
    <div class="puzzle">
      <div class="puzzle-task">
        <a href="#puzzles">{t("puzzle-number", { number, total: contents.puzzles.length })}</a>
        <h1 tabIndex={-1}>{say(puzzle.title)}</h1>
        <h2>{t("puzzle-bug")}</h2>
        <Paragraphs text={puzzle.bug} />
        <h2>{t("puzzle-goal")}</h2>
        <Paragraphs text={puzzle.goal} />
        {!solved && <Hints puzzle={puzzle} />}
        {server.value && (
          <>
            <h2>{t(isFromLink.value ? "puzzle-linked-moves" : "puzzle-moves")}</h2>
            <MoveList moves={moves.list} onRemove={(index) => moves.remove(index)} />
            <div class="row">
              <button class={solved ? "button" : "button primary"} onClick={check}>
                {t("puzzle-check")}
              </button>
              <button class="plain" aria-disabled={!moves.canUndo} onClick={() => moves.undo()}>
                {t("puzzle-undo")}
              </button>
              <button class="plain" onClick={() => moves.startAgain()}>
                {t("site-start-again")}
              </button>
            </div>
            <p role="status" class={solved ? "right" : "wrong"}>
              {result && t(`puzzle-${result.kind}`)}
            </p>
          </>
        )}
      </div>
      {server.value && (
        <PuzzleBoard puzzle={puzzle}>
          {solved && (
            <>
              <div class="segments">
                {(["buggy", "correct"] as const).map((on) => (
                  <button
                    aria-pressed={server.value === on}
                    onClick={() => moves.showOn(on, cursor.value)}
                  >
                    {t(`puzzle-${on}`)}
                  </button>
                ))}
              </div>
              <Verdict puzzle={puzzle} solved={solved} server={server.value} />
              <h2>{t("puzzle-why")}</h2>
              <Paragraphs text={puzzle.explanation} />
              <a class="button primary" href={next ? `#puzzle/${next.name}` : "#puzzles"}>
                {t(next ? "puzzle-next" : "puzzle-all")}
              </a>
              <h2>{t("puzzle-share")}</h2>
              <LinkField address={addressOf("puzzle", puzzle.name, encodeMoves(moves.list))} />
            </>
          )}
        </PuzzleBoard>
      )}
    </div>
  );
}

function MoveList({ moves, onRemove }: { moves: Moves; onRemove?: (index: number) => void }) {
  if (moves.length === 0) return <p class="hint">{t("puzzle-no-moves")}</p>;
  return (
    <ol class="puzzle-moves">
      {moves.map(([at, action], index) => (
        <li>
          <time>{seconds(at, 1)}</time> <span>{describe(action)}</span>
          {onRemove && (
            <button
              class="plain"
              aria-label={t("puzzle-remove", { move: describe(action) })}
              onClick={() => onRemove(index)}
            >
              ✕
            </button>
          )}
        </li>
      ))}
    </ol>
  );
}

/** Shows one hint at a time. Each hint unlocks the next, and the last one is the solution. */
function Hints({ puzzle: { hints, solution } }: { puzzle: Puzzle }) {
  const seen = useSignal(0);
  const shown = useSignal(-1);
  const toggle = (index: number) => {
    seen.value = Math.max(seen.value, index + 1);
    shown.value = shown.value === index ? -1 : index;
  };
  const labels = hints.map((_, index) => t("puzzle-hint", { number: index + 1 }));
  labels.push(t("puzzle-solution"));
  const hint = hints[shown.value];
  return (
    <div class="puzzle-hints">
      <div class="segments">
        {labels.slice(0, seen.value + 1).map((label, index) => (
          <button aria-pressed={shown.value === index} onClick={() => toggle(index)}>
            {label}
          </button>
        ))}
      </div>
      <div aria-live="polite">
        {hint && <Paragraphs text={hint} />}
        {shown.value === hints.length && <MoveList moves={solution.actions} />}
      </div>
    </div>
  );
}

interface VerdictProps {
  puzzle: Puzzle;
  solved: Solved;
  server: PuzzleServer;
}

function Verdict({ puzzle, solved, server }: VerdictProps) {
  const others = solved.violated_when_correct.join(", ");
  return (
    <div class="box" aria-live="polite">
      {server === "buggy" ? (
        <b class="wrong">✕ {t("puzzle-violated", { time: seconds(solved.at) })}</b>
      ) : (
        <b class="right">✓ {t("puzzle-not-violated")}</b>
      )}
      <p>
        <Inline text={puzzle.invariants[solved.invariant]!} />
      </p>
      <code>{solved.invariant}</code>
      {server === "correct" && (
        <p>{others ? t("puzzle-other-harm", { invariants: others }) : t("puzzle-no-harm")}</p>
      )}
    </div>
  );
}
