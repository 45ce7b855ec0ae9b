// Lessons as serialised by `file.rs` in the `lessons` crate, their runs, and the learner's
// predictions and solved challenges.

import { signal } from "@preact/signals";

import { ask, problem, type LessonSource, type Source } from "../shared/backend";
import type { LessonEntry } from "../shared/contents";
import { say, t, type Text } from "../shared/language";
import { decodeReport, type Purpose, type Report } from "../shared/report";
import { download, stored } from "../shared/stored";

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
  steps: LessonStep[];
  challenge: Challenge | null;
}

/** The run of one lesson variant, and the time range that each step shows. */
export interface Scenes {
  report: Report;
  scenes: { step: number; from: number; to: number; answer: Answer | null }[];
  scenario: string;
}

/** All lessons. Lessons loaded from the user's files come first. */
export const lessons = signal<LessonEntry[]>([]);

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
    added.push({ ...parsed, source: { lesson, scenario } });
  }
  if (added.length === 0) problem.value = t("site-lesson-two-files-name");
  const isReplaced = ({ name }: LessonEntry) => added.some((lesson) => lesson.name === name);
  lessons.value = [...added, ...lessons.value.filter((lesson) => !isReplaced(lesson))];
  return added[0]?.name;
}

interface Entry {
  lesson: string;
  /** The step number, `challenge` or `puzzle`. */
  step: number | "challenge" | "puzzle";
  text: string;
  predicted: Answer;
  computed: Answer;
}

function isEntry(entry: Partial<Record<keyof Entry, unknown>> | null): boolean {
  const { lesson, step, text, predicted, computed } = entry ?? {};
  const isAnswer = (answer: unknown) => typeof answer === "boolean" || typeof answer === "string";
  const isStep = typeof step === "number" || step === "challenge" || step === "puzzle";
  const hasTexts = typeof lesson === "string" && typeof text === "string";
  return hasTexts && isStep && isAnswer(predicted) && isAnswer(computed);
}

function areEntries(value: unknown): value is Entry[] {
  return Array.isArray(value) && value.every(isEntry);
}

/**
 * The learner's predictions. Only the first one for each question counts. A solved challenge or
 * puzzle is stored as a correct prediction.
 */
const entries = stored("predictions", [], areEntries);

export function note(
  lesson: { name: string },
  step: Entry["step"],
  question: Text,
  predicted: Answer,
  computed: Answer,
): void {
  // A question whose text has changed counts as a new question.
  const text = (question.en ?? question.ko ?? "").trim();
  const isSame = (entry: Entry) =>
    entry.lesson === lesson.name && entry.step === step && entry.text === text;
  const entry = { lesson: lesson.name, step, text, predicted, computed };
  entries.update((known) => (known.some(isSame) ? known : [...known, entry]));
}

export function score(name: string) {
  const own = entries.value.filter((entry) => entry.lesson === name);
  const decided = own.filter((entry) => typeof entry.step === "number");
  const right = decided.filter((entry) => entry.predicted === entry.computed).length;
  return { right, decided: decided.length, isSolved: own.length > decided.length };
}

/**
 * Exports a CSV file with one row per prediction, so that a teacher can concatenate the files of a
 * class.
 */
export function exportAnswers(learner: string): void {
  const rows = entries.value.map(({ lesson, step, text, predicted, computed }) => {
    return [learner, lesson, step, text, predicted, computed, predicted === computed];
  });
  // Escape cells that a spreadsheet would interpret as formulas.
  const cell = (value: unknown) => {
    const text = String(value).replace(/\s+/g, " ").trim();
    return `"${text.replace(/^[=+@-]/, "'$&").replaceAll('"', '""')}"`;
  };
  const lines = rows.map((row) => `${row.map(cell).join(",")}\r\n`);
  // Excel reads UTF-8 only after a byte order mark.
  const head = "\ufefflearner,lesson,step,text,predicted,computed,right\r\n";
  download(`answers${learner && "-"}${learner}.csv`, head + lines.join(""));
}
