// Lessons as `lesson/file.rs` writes them, their runs, and what the learner has predicted and solved.

import { signal } from "@preact/signals";

import { ask, problem, type LessonSource, type Source } from "./backend";
import type { LessonEntry } from "./contents";
import { t, type Text } from "./language";
import { decodeReport, type Purpose, type Report } from "./report";
import { download, stored } from "./stored";

export interface LessonStep {
  text: Text;
  variant: string | null;
  show: Purpose[];
  prediction: { question: Text; reason: Text } | null;
}

export interface Challenge {
  text: Text;
  moves: number;
  choices: { text: Text; options: { text: Text }[] }[];
  goals: { text: Text }[];
}

export interface Lesson {
  name: string;
  title: Text;
  minutes: number;
  rule: Text;
  source: string | null;
  steps: LessonStep[];
  challenge: Challenge | null;
}

/** The run of a variant, and the parts of it that steps show. */
export interface Scenes {
  report: Report;
  scenes: { step: number; from: number; to: number; answer: boolean | null }[];
  scenario: string;
}

/** Those that were loaded from files come first. */
export const lessons = signal<LessonEntry[]>([]);

const answers = new Map<string, Promise<unknown>>();

/** Asks once, unless that fails. */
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
    added.push({ ...parsed, source: { lesson, scenario } });
  }
  if (added.length === 0) problem.value = t("site-lesson-two-files-name");
  const isReplaced = ({ name }: LessonEntry) => added.some((one) => one.name === name);
  lessons.value = [...added, ...lessons.value.filter((one) => !isReplaced(one))];
  return added[0]?.name;
}

interface Entry {
  lesson: string;
  /** The number of the step, or `challenge`. */
  step: number | "challenge";
  text: string;
  predicted: boolean;
  computed: boolean;
}

/** Only the first prediction counts. A solved challenge is a prediction that has come true. */
const entries = stored<Entry[]>("predictions", []);

export function note(
  lesson: Lesson,
  step: Entry["step"],
  question: Text,
  predicted: boolean,
  computed: boolean,
): void {
  // A question that its author has changed is a new one.
  const text = (question.en ?? question.ko ?? "").trim();
  const isSame = (one: Entry) =>
    one.lesson === lesson.name && one.step === step && one.text === text;
  if (entries.value.some(isSame)) return;
  entries.value = [...entries.value, { lesson: lesson.name, step, text, predicted, computed }];
}

export function score(name: string) {
  const own = entries.value.filter((one) => one.lesson === name);
  const decided = own.filter((one) => one.step !== "challenge");
  const right = decided.filter((one) => one.predicted === one.computed).length;
  return { right, decided: decided.length, isSolved: own.length > decided.length };
}

/** One row for each prediction, so that the files of a class can be joined. */
export function exportAnswers(learner: string): void {
  const rows = entries.value.map(({ lesson, step, text, predicted, computed }) => {
    return [learner, lesson, step, text, predicted, computed, predicted === computed];
  });
  // A spreadsheet must not take a cell for a formula.
  const cell = (value: unknown) => {
    const text = String(value).replace(/\s+/g, " ").trim();
    return `"${text.replace(/^[=+@-]/, "'$&").replaceAll('"', '""')}"`;
  };
  const lines = rows.map((row) => `${row.map(cell).join(",")}\r\n`);
  // Excel reads UTF-8 only after a byte order mark.
  const head = "\ufefflearner,lesson,step,text,predicted,computed,right\r\n";
  download(`answers${learner && "-"}${learner}.csv`, head + lines.join(""));
}
