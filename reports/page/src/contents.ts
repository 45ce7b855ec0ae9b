// The lessons, scenarios and settings that `Backend::page` embeds in the page.

import type { LessonSource, Subject } from "./backend";
import type { Text } from "./language";

export interface LessonEntry {
  name: string;
  title: Text;
  /** Set on the first lesson of a chapter. */
  chapter: Text | null;
  minutes: number;
  source: LessonSource;
}

export interface Contents {
  version: string;
  starts_in_playground: boolean;
  /** The subject and seed that `rehearsal ui` was started with. */
  served: { subject: Subject; seed: string } | null;
  /** The WebAssembly file that contains the simulator. Set only on the static site. */
  simulator: string | null;
  lessons: LessonEntry[];
  library: { name: string; description: string; source: string }[];
}

export const contents = {} as Contents;
