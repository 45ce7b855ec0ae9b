// The moves of the open puzzle. They are a timeline that the learner edits: a move in the past
// keeps the later ones, every change can be undone, and a reload restores them.

import { signal } from "@preact/signals";

import { active, open, runs } from "../playground/forks";
import { isRejected, problem, type PuzzleServer } from "../shared/backend";
import type { Puzzle } from "../shared/contents";
import { t } from "../shared/language";
import { linkErrorOf } from "../shared/link";
import { isWaiting } from "../shared/playback";
import { puzzleHistories } from "./attempts";
import { decodeMoves, encodeMoves, type Moves } from "./puzzle-link";

/** The number of changes that can be undone. */
const UNDO_MAX = 50;

export class PuzzleMoves {
  /** The server that is shown, once the first run is open. */
  readonly server = signal<PuzzleServer | undefined>(undefined);
  /** Moves that build on a link do not count as the learner's own solution. */
  readonly isFromLink = signal(false);
  /** The moves after every change, oldest first. */
  private readonly history = signal<Moves[]>([[]]);
  private readonly puzzle: Puzzle;
  private isReplaying = false;

  constructor(puzzle: Puzzle) {
    this.puzzle = puzzle;
  }

  get list(): Moves {
    return this.history.value.at(-1)!;
  }

  get canUndo(): boolean {
    return this.history.value.length > 1;
  }

  /** Opens the moves of a link, or else the saved ones. */
  async begin(linked: string): Promise<void> {
    const shared = decodeMoves(linked);
    if (shared) {
      this.isFromLink.value = true;
      if ((await this.load([shared])) || !isRejected.value) return;
      this.isFromLink.value = false;
    }
    if (await this.load(this.saved())) {
      if (linked) problem.value = t(linkErrorOf(linked));
    } else if (isRejected.value && (await this.load([[]]))) {
      problem.value = t("site-moves-not-restored");
    }
  }

  /** Shows the same moves on a server. */
  async showOn(server: PuzzleServer, time: number): Promise<void> {
    await this.replay(this.list, time, server);
  }

  /** Takes over a move that the controls have added to the active run. */
  adopt(): void {
    const { actions } = active.value.fork;
    if (this.isReplaying || encodeMoves(actions) === encodeMoves(this.list)) return;
    // The controls fork the run at the move, so the run may lack other moves.
    const move = actions.at(-1)!;
    if (this.list.some((known) => encodeMoves([known]) === encodeMoves([move]))) return;
    const moves = [move, ...this.list].sort(([a], [b]) => a - b);
    this.save([...this.history.value, moves]);
    const isComplete = moves.length === actions.length && runs.value.length === 1;
    if (!isComplete) this.replay(moves, move[0], "buggy");
  }

  async remove(index: number): Promise<void> {
    await this.change(this.list.toSpliced(index, 1), this.list[index]![0] - 1);
  }

  async startAgain(): Promise<void> {
    await this.change([], this.puzzle.start);
  }

  async undo(): Promise<void> {
    if (!this.canUndo || isWaiting.value) return;
    const history = this.history.value.slice(0, -1);
    const restored = new Set(history.at(-1)!.map((move) => encodeMoves([move])));
    const undone = this.list.find((move) => !restored.has(encodeMoves([move])));
    await this.load(history, undone && undone[0] - 1);
  }

  private saved(): Moves[] {
    return puzzleHistories.get(this.puzzle.name) ?? [[]];
  }

  private async change(moves: Moves, time: number): Promise<void> {
    if (isWaiting.value || !(await this.replay(moves, time, "buggy"))) return;
    // Undo must not turn the moves of a link into the learner's own.
    if (this.isFromLink.value && moves.length === 0) {
      this.isFromLink.value = false;
      this.history.value = this.saved();
    }
    const isSame = encodeMoves(moves) === encodeMoves(this.list);
    this.save(isSame ? this.history.value : [...this.history.value, moves]);
  }

  /** Returns whether that succeeded. By default, the cursor is at the last move. */
  private async load(history: Moves[], time?: number): Promise<boolean> {
    const moves = history.at(-1)!;
    const at = time ?? moves.at(-1)?.[0] ?? this.puzzle.start;
    if (!(await this.replay(moves, at, "buggy"))) return false;
    this.save(history);
    return true;
  }

  private async replay(actions: Moves, time: number, server: PuzzleServer): Promise<boolean> {
    const subject = { puzzle: { source: this.puzzle.source, server } };
    this.isReplaying = true;
    const run = await open({ subject, forks: [{ extra_minutes: 0, actions }], active: 0, time });
    this.isReplaying = false;
    if (run) this.server.value = server;
    return run !== undefined;
  }

  /** The moves of a link are kept in the address, so that they do not replace the learner's own. */
  private save(history: Moves[]): void {
    this.history.value = history.slice(-UNDO_MAX - 1);
    const linked = this.isFromLink.value ? `/${encodeMoves(this.list)}` : "";
    if (!linked) puzzleHistories.set(this.puzzle.name, this.history.value);
    window.history.replaceState(null, "", `#puzzle/${this.puzzle.name}${linked}`);
  }
}
