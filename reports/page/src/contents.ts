// What the page offers, as `Backend::page` writes it.

import type { LessonSource, Subject } from "./backend";
import type { Text } from "./language";

export interface LessonEntry {
  name: string;
  title: Text;
  minutes: number;
  source: LessonSource;
}

export interface Contents {
  version: string;
  /** What `rehearsal ui` was started with. */
  served: { subject: Subject; seed: string } | null;
  /** The file with the simulator, on the static site. */
  simulator: string | null;
  lessons: LessonEntry[];
  library: { name: string; about: string; source: string }[];
}

export const contents = {} as Contents;
