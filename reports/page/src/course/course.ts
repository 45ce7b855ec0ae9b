// Lessons as serialised by `file.rs` in the `lessons` crate, and their runs.

import { computed } from "@preact/signals";

import { ask, problem, type LessonSource, type Source } from "../shared/backend";
import { contents, hasSources, type LessonEntry } from "../shared/contents";
import { say, t, type Text } from "../shared/language";
import { decodeReport, type Purpose, type Report } from "../shared/report";
import { stored } from "../shared/stored";

export type Picture =
  | "cluster"
  | "quorum-log"
  | "partition-log"
  | "majorities"
  | "sequence"
  | "znodes"
  | "listeners"
  | "lag"
  | "work";

export interface Prediction {
  question: Text;
  /** Empty for a yes-or-no question. */
  options: { text: Text | string }[];
  reason: Text;
}

/** Yes, no, or the text of an option in the lesson's first language. */
export type Answer = boolean | string;

/** The possible answers to a prediction, each with its label in the current language. */
export function optionsOf({ options }: Prediction): Map<Answer, string> {
  const labels = new Map<Answer, string>();
  if (options.length === 0) return labels.set(true, t("lesson-yes")).set(false, t("lesson-no"));
  for (const { text } of options) {
    if (typeof text === "string") labels.set(text, text);
    else labels.set(text.en ?? text.ko ?? "", say(text));
  }
  return labels;
}

export interface LessonStep {
  text: Text;
  variant: string | null;
  show: Purpose[];
  picture: Picture[];
  /** The nodes to highlight. */
  subject: string[];
  prediction: Prediction | null;
}

export interface Challenge {
  text: Text;
  moves: number;
  /** Whether every move must be necessary. */
  minimal: boolean;
  choices: { text: Text; options: { text: Text }[] }[];
  goals: { text: Text }[];
}

export interface Lesson {
  name: string;
  title: Text;
  chapter: Text | null;
  minutes: number;
  picture: Picture[];
  rule: Text;
  source: string | null;
  phases: { text: Text }[];
  steps: LessonStep[];
  challenge: Challenge | null;
}

/** Mirrors `Scene` in `lib.rs`. */
export interface StepScene {
  step: number;
  from: number;
  to: number;
  answer: Answer | null;
  phases: { at: number; phase: number | null }[];
}

/** The run of one lesson variant, and the time range that each step shows. */
export interface Scenes {
  report: Report;
  scenes: StepScene[];
  scenario: string;
}

/** The simulator validates the source. */
function areLessons(value: unknown): value is LessonEntry[] {
  const isLesson = (entry: Partial<LessonEntry> | null): boolean =>
    typeof entry?.name === "string" && Boolean(entry.title && entry.source);
  return Array.isArray(value) && value.every(isLesson);
}

/**
 * The lessons from the user's files. They end with the tab, because they hide the built-in lessons
 * of the same name.
 */
export const ownLessons = stored("own-lessons", [], areLessons, "tab");

function withFirst(first: LessonEntry[], others: LessonEntry[]): LessonEntry[] {
  return [...first, ...others.filter(({ name }) => first.every((lesson) => lesson.name !== name))];
}

/** All lessons. The user's own come first. */
export const lessons = computed(() => {
  // The static site replaces `contents.lessons` once it has loaded their sources.
  void hasSources.value;
  return withFirst(ownLessons.value, contents.lessons);
});

const answers = new Map<string, Promise<unknown>>();

/** Caches the response to a request. Failed requests are not cached. */
function once<T>(key: unknown[], request: () => Promise<T | undefined>): Promise<T | undefined> {
  const text = JSON.stringify(key);
  if (!answers.has(text)) {
    answers.set(
      text,
      request().then((answer) => (answer === undefined && answers.delete(text), answer)),
    );
  }
  return answers.get(text) as Promise<T | undefined>;
}

export function loadLesson(lesson: LessonSource): Promise<Lesson | undefined> {
  return once([lesson], () => ask<Lesson>({ lesson }));
}

export function loadScenes(lesson: LessonSource, variant: string | null) {
  return once([lesson, variant], async () => {
    const scenes = await ask<Scenes>({ scenes: { lesson, variant } });
    return scenes && { ...scenes, report: decodeReport(scenes.report) };
  });
}

/** Adds the lessons among these files, and returns the name of the first. */
export async function addLessons(files: Source[]): Promise<string | undefined> {
  const added: LessonEntry[] = [];
  for (const lesson of files.filter(({ name }) => name.endsWith(".lesson.toml"))) {
    const scenario = files.find(
      ({ name }) => name === lesson.name.replace(".lesson.toml", ".toml"),
    );
    if (!scenario) break;
    const parsed = await loadLesson({ lesson, scenario });
    if (!parsed) return undefined;
    const { name, title, chapter, minutes } = parsed;
    added.push({ name, title, chapter, minutes, source: { lesson, scenario } });
  }
  if (added.length === 0) problem.value = t("site-lesson-two-files-name");
  else ownLessons.update((known) => withFirst(added, known));
  return added[0]?.name;
}
