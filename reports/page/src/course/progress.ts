// The learner's predictions, solved challenges and puzzles, and place in each lesson.

import type { Text } from "../shared/language";
import { download, stored } from "../shared/stored";
import type { Answer } from "./course";

export interface Entry {
  lesson: string;
  /** The step number, `challenge` or `puzzle`. */
  step: number | "challenge" | "puzzle";
  text: string;
  /** `null` if the learner asked for the answer without making a prediction. */
  predicted: Answer | null;
  computed: Answer;
}

/** What an entry is about. A question whose text has changed counts as a new question. */
export type Question = Pick<Entry, "lesson" | "step" | "text">;

function isAnswer(value: unknown): value is Answer {
  return typeof value === "boolean" || typeof value === "string";
}

function isEntry(entry: Partial<Record<keyof Entry, unknown>> | null): boolean {
  const { lesson, step, text, predicted, computed } = entry ?? {};
  const isStep = typeof step === "number" || step === "challenge" || step === "puzzle";
  const hasTexts = typeof lesson === "string" && typeof text === "string";
  return hasTexts && isStep && (predicted === null || isAnswer(predicted)) && isAnswer(computed);
}

function areEntries(value: unknown): value is Entry[] {
  return Array.isArray(value) && value.every(isEntry);
}

/**
 * Only the first entry for each question is kept. A solved challenge or puzzle is stored as a
 * correct prediction.
 */
export const entries = stored("predictions", [], areEntries);

export function questionOf(lesson: { name: string }, step: Entry["step"], text: Text): Question {
  return { lesson: lesson.name, step, text: (text.en ?? text.ko ?? "").trim() };
}

export function findEntry(
  { lesson, step, text }: Question,
  all: Entry[] = entries.value,
): Entry | undefined {
  return all.find((entry) => entry.lesson === lesson && entry.step === step && entry.text === text);
}

export function note(question: Question, predicted: Answer | null, computed: Answer): void {
  const entry = { ...question, predicted, computed };
  entries.update((known) => (findEntry(question, known) ? known : [...known, entry]));
}

export function score(name: string): { right: number; decided: number; isSolved: boolean } {
  const own = entries.value.filter((entry) => entry.lesson === name);
  const decided = own.filter(
    ({ step, predicted }) => typeof step === "number" && predicted !== null,
  );
  const right = decided.filter((entry) => entry.predicted === entry.computed).length;
  const isSolved = own.some(({ step }) => typeof step !== "number");
  return { right, decided: decided.length, isSolved };
}

/** A lesson, and the step number or `end`. */
type Bookmark = [lesson: string, place: string];

function areBookmarks(value: unknown): value is Bookmark[] {
  const isBookmark = (item: unknown): boolean =>
    Array.isArray(item) && typeof item[0] === "string" && typeof item[1] === "string";
  return Array.isArray(value) && value.every(isBookmark);
}

/** The last page that the learner saw of each lesson, most recent first. */
export const bookmarks = stored("bookmarks", [], areBookmarks);

export function setBookmark(lesson: string, place: string): void {
  bookmarks.update((all) => [[lesson, place], ...all.filter(([name]) => name !== lesson)]);
}

/** The address at which a lesson continues. A solved lesson starts again. */
export function resumeAddress(lesson: string): string {
  const place = bookmarks.value.find(([name]) => name === lesson)?.[1];
  return place && !score(lesson).isSolved ? `#lesson/${lesson}/${place}` : `#lesson/${lesson}`;
}

/** Like the options of other questions, yes and no are exported in one language. */
function csvAnswer(answer: Answer | null): string {
  if (typeof answer === "boolean") return answer ? "Yes" : "No";
  return answer ?? "";
}

function csvCell(value: unknown): string {
  const text = String(value).replace(/\s+/g, " ").trim();
  // Escape cells that a spreadsheet would interpret as formulas.
  return `"${text.replace(/^[=+@-]/, "'$&").replaceAll('"', '""')}"`;
}

/**
 * Exports a CSV file with one row per prediction, so that a teacher can concatenate the files of a
 * class.
 */
export function exportAnswers(learner: string): void {
  const lines = entries.value.map(({ lesson, step, text, predicted, computed }) => {
    const answers = [csvAnswer(predicted), csvAnswer(computed), predicted === computed];
    return `${[learner, lesson, step, text, ...answers].map(csvCell).join(",")}\r\n`;
  });
  // Excel reads UTF-8 only after a byte order mark.
  const head = "\ufefflearner,lesson,step,text,predicted,computed,right\r\n";
  download(`answers${learner && "-"}${learner}.csv`, head + lines.join(""));
}
