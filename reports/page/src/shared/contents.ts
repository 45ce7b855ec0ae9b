// The lessons, scenarios and settings that `Backend::page` embeds in the page.

import { signal } from "@preact/signals";

import type { Fork, LessonSource, Subject } from "./backend";
import type { Text } from "./language";

export interface LessonEntry {
  name: string;
  title: Text;
  /** Set on the first lesson of a chapter. */
  chapter: Text | null;
  minutes: number;
  source: LessonSource;
}

/** Mirrors `Puzzle` in `puzzle.rs`. */
export interface Puzzle {
  name: string;
  title: Text;
  bug: Text;
  goal: Text;
  invariants: Record<string, Text>;
  start: number;
  aftermath: number;
  log: "quorum" | "partitions" | null;
  hints: Text[];
  explanation: Text;
  solution: Fork;
  source: LessonSource;
}

export interface Contents {
  version: string;
  starts_in_playground: boolean;
  /** The subject and seed that `rehearsal ui` was started with. */
  served: { subject: Subject; seed: string } | null;
  /** The WebAssembly file that contains the simulator. Set only on the static site. */
  simulator: string | null;
  /** On the static site, the file with the library and the `source` of each lesson and puzzle. */
  sources?: string;
  /** On the static site, the simulator's response for the first screen's fault-free run. */
  first_run?: object;
  lessons: LessonEntry[];
  puzzles: Puzzle[];
  library: { name: string; description: string; source: string }[];
}

export const contents = {} as Contents;
/** False while `contents.sources` is loading. Only the first screen can be shown until then. */
export const hasSources = signal(true);
