// The unfinished attempts at puzzles and challenges. Each tab has its own, which survive a reload.

import type { Fork } from "../shared/backend";
import { stored } from "../shared/stored";
import type { Moves } from "./puzzle-link";

export interface ChallengeAttempt {
  options: number[];
  forks: Fork[];
  /** The index of the fork that is shown. */
  active: number;
}

/** The simulator validates the actions themselves. */
function areMoves(value: unknown): boolean {
  return Array.isArray(value) && value.every((move) => Array.isArray(move));
}

function isHistory(value: unknown): value is Moves[] {
  return Array.isArray(value) && value.length > 0 && value.every(areMoves);
}

function isChallengeAttempt(value: unknown): value is ChallengeAttempt {
  const { options, forks, active = 0 } = (value ?? {}) as Partial<ChallengeAttempt>;
  const hasForks = Array.isArray(forks) && forks.every((fork) => areMoves(fork?.actions));
  return Array.isArray(options) && hasForks && active in forks;
}

interface ByName<T> {
  readonly isSaved: boolean;
  get(name: string): T | undefined;
  set(name: string, value: T): void;
}

function storedByName<T>(key: string, isValid: (value: unknown) => value is T): ByName<T> {
  const arePairs = (pairs: unknown): pairs is [string, T][] =>
    Array.isArray(pairs) && pairs.every((pair) => Array.isArray(pair) && isValid(pair[1]));
  const item = stored(key, [], arePairs, "tab");
  return {
    get isSaved(): boolean {
      return item.isSaved;
    },
    get: (name) => new Map(item.value).get(name),
    set: (name, value) => item.update((pairs) => [...new Map(pairs).set(name, value)]),
  };
}

/** The moves of each puzzle after every change, oldest first. */
export const puzzleHistories = storedByName("puzzle-moves", isHistory);
export const challengeAttempts = storedByName("challenge-attempts", isChallengeAttempt);
