// A puzzle: the learner turns an injected bug into harm, and then watches the same moves on the
// correct server.

import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";

import { ask, problem, type Fork, type PuzzleServer } from "../shared/backend";
import { contents, type Puzzle } from "../shared/contents";
import { describe } from "../playground/controls";
import { note } from "./course";
import { active, open } from "../playground/forks";
import { say, t } from "../shared/language";
import { linkErrorOf } from "../shared/link";
import { LinkField } from "../shared/link-field";
import { isPlaying, isWaiting } from "../shared/playback";
import { Inline, Paragraphs } from "../shared/prose";
import { PuzzleBoard } from "./puzzle-board";
import { decodeMoves, encodeMoves, type Moves } from "./puzzle-link";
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
  /** The server that is shown, once the first run is open. */
  const server = useSignal<PuzzleServer | undefined>(undefined);
  const graded = useSignal<{ moves: Moves; result: Result } | undefined>(undefined);
  /** Moves that build on a link do not count as the learner's own solution. */
  const isFromLink = useSignal(linked !== "");

  async function replay(moves: Moves, time: number, on: PuzzleServer = "buggy") {
    const subject = { puzzle: { source: puzzle.source, server: on } };
    const fork: Fork = { extra_minutes: 0, actions: moves };
    if (!(await open({ subject, forks: [fork], active: 0, time }))) return false;
    server.value = on;
    if (moves.length === 0) {
      isFromLink.value = false;
      history.replaceState(null, "", `#puzzle/${puzzle.name}`);
    }
    return true;
  }

  async function check() {
    if (isWaiting.value) return;
    isPlaying.value = false;
    const { fork } = active.value;
    const result = await ask<Result>({ grade: { puzzle: puzzle.source, fork } });
    if (!result) return;
    graded.value = { moves: fork.actions, result };
    if (result.kind !== "solved") return;
    if (!isFromLink.value) note(puzzle, "puzzle", puzzle.goal, true, true);
    moveTo(result.at);
  }

  async function begin() {
    const moves = decodeMoves(linked);
    if (moves && (await replay(moves, moves.at(-1)![0]))) return check();
    // Without a problem, the run was cancelled because the learner has left the page.
    if (moves && !problem.value) return;
    await replay([], puzzle.start);
    if (linked) problem.value ||= t(linkErrorOf(linked));
  }
  useEffect(() => void begin(), []);

  const moves = server.value ? active.value.fork.actions : [];
  const result = graded.value?.moves === moves ? graded.value.result : undefined;
  const solved = result?.kind === "solved" ? result : undefined;
  const number = contents.puzzles.indexOf(puzzle) + 1;
  const next = contents.puzzles[number];
  const undo = () => {
    const last = moves.at(-1);
    if (last) replay(moves.slice(0, -1), last[0] - 1);
  };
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
            <MoveList moves={moves} />
            <div class="row">
              <button class={solved ? "button" : "button primary"} onClick={check}>
                {t("puzzle-check")}
              </button>
              <button class="plain" aria-disabled={moves.length === 0} onClick={undo}>
                {t("puzzle-undo")}
              </button>
              <button class="plain" onClick={() => replay([], puzzle.start)}>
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
                    onClick={() => replay(moves, cursor.value, on)}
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
              <LinkField address={addressOf("puzzle", puzzle.name, encodeMoves(moves))} />
            </>
          )}
        </PuzzleBoard>
      )}
    </div>
  );
}

function MoveList({ moves }: { moves: Moves }) {
  if (moves.length === 0) return <p class="hint">{t("puzzle-no-moves")}</p>;
  return (
    <ol class="puzzle-moves">
      {moves.map(([at, action]) => (
        <li>
          <time>{seconds(at, 1)}</time> <span>{describe(action)}</span>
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
