// Encodes the moves of a puzzle for the URL fragment: `format=1&6:hold:zk-3:zk-1,9.5:kill:zk-3`.
// Links are untrusted input: only moves that the page itself offers are decoded.

import type { Action, Fork } from "../shared/backend";
import { VERBS } from "../playground/controls";
import { ACTIONS_MAX, LINK_FORMAT } from "../shared/link";

export type Moves = Fork["actions"];

const MOVE = /^(\d{1,4}(?:\.\d{1,6})?):([a-z-]+):([\w.-]+)(?::([\w.-]+))?$/;
const LINK_VERBS = ["partition", "heal", "hold", "release"];

export function encodeMoves(moves: Moves): string {
  const parts = moves.map(([at, action]) => {
    const words = "node" in action ? action.node : Object.entries(action).flat(2);
    return [at / 1e6, ...words].join(":");
  });
  return `format=${LINK_FORMAT}&${parts.join(",")}`;
}

function actionOf(verb: string, node: string, peer?: string): Action | undefined {
  if (peer) return LINK_VERBS.includes(verb) ? ({ [verb]: [node, peer] } as Action) : undefined;
  if (verb === "expire-session") return { [verb]: node };
  return Object.hasOwn(VERBS, verb) ? { node: [verb, node] } : undefined;
}

/** Returns `undefined` if the text is not a list of moves. */
export function decodeMoves(text: string): Moves | undefined {
  const moves: Moves = [];
  for (const part of text.replace(/^format=1&/, "").split(",")) {
    const match = MOVE.exec(part);
    if (!match || moves.length === ACTIONS_MAX) return undefined;
    const [, time, verb, node, peer] = match;
    const action = actionOf(verb!, node!, peer);
    if (!action) return undefined;
    moves.push([Math.round(Number(time) * 1e6), action]);
  }
  return moves.sort(([a], [b]) => a - b);
}
