// The cluster of a puzzle, and the controls with which the learner makes moves.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";

import { Figure } from "../report/cluster";
import type { Puzzle } from "../shared/contents";
import { deselect, faultHands, NodeActions, selected } from "../playground/controls";
import { PlayButton, Time } from "../shared/cursor-bar";
import { act } from "../playground/forks";
import { useKeys } from "../shared/keys";
import { t } from "../shared/language";
import { useTraffic } from "../playground/live";
import { LogTables } from "../report/log-table";
import { Messages } from "../playground/messages";
import { isAtEnd, isPlaying, isWaiting, playOrPause } from "../shared/playback";
import { heldLinksAt } from "../shared/scene/flights";
import { cursor, moveTo, report } from "../shared/state";

const SECOND = 1e6;

interface Props {
  puzzle: Puzzle;
  /** The result of a solved puzzle, which takes the place of the controls. */
  children: ComponentChildren;
}

export function PuzzleBoard({ puzzle, children }: Props) {
  const skip = (by: number) => {
    if (isWaiting.value) return;
    isPlaying.value = false;
    moveTo(cursor.value + by * SECOND);
  };
  useKeys({
    Escape: deselect,
    p: playOrPause,
    ArrowLeft: () => skip(-1),
    ArrowRight: () => skip(1),
  });
  useTraffic();
  useEffect(() => {
    // The set-up of the puzzle is out of the learner's reach.
    const stop = cursor.subscribe((time) => {
      if (time < puzzle.start) moveTo(puzzle.start);
    });
    return () => {
      stop();
      deselect();
      isPlaying.value = false;
    };
  }, []);
  const canMove = !children && !isAtEnd.value;
  return (
    <>
      <div class="puzzle-board">
        <div class="transport">
          <PlayButton />
          <Time />
          <button onClick={() => skip(-1)}>−1 s</button>
          <button onClick={() => skip(1)}>+1 s</button>
          <button onClick={() => skip(5)}>+5 s</button>
        </div>
        <Figure
          report={report.value}
          hands={canMove ? faultHands() : undefined}
          since={puzzle.start}
          hidesLogs
          hidesViolations
        />
        {puzzle.log && <LogTables report={report.value} of={puzzle.log} />}
      </div>
      {children ? (
        <div class="puzzle-result">{children}</div>
      ) : (
        <div class="controls">
          {canMove && selected.value ? (
            <div class="box">
              <NodeActions name={selected.value} />
              <HoldButtons from={selected.value} />
            </div>
          ) : (
            <p>{t(canMove ? "puzzle-how" : "puzzle-over")}</p>
          )}
          {canMove && <Messages />}
        </div>
      )}
    </>
  );
}

/** Holds a link before a message is on it, so that no move depends on catching one in flight. */
function HoldButtons({ from }: { from: string }) {
  const { recording } = report.value;
  const held = heldLinksAt(recording, cursor.value).filter((link) => link.from === from);
  const peers = [...recording.servers, ...recording.brokers, ...recording.clients]
    .map(({ name }) => name)
    .filter((name) => name !== from && !held.some(({ to }) => to === name));
  if (peers.length === 0) return null;
  const hold = (to: string) => {
    if (isWaiting.value) return;
    deselect();
    act({ hold: [from, to] });
  };
  return (
    <>
      <p>{t("puzzle-hold-to")}</p>
      <div class="row">
        {peers.map((to) => (
          <button class="button" aria-label={t("hold-link", { from, to })} onClick={() => hold(to)}>
            {to}
          </button>
        ))}
      </div>
    </>
  );
}
