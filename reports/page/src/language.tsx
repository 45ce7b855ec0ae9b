// The language of the page.

import { signal } from "@preact/signals";

import { KOREAN } from "./korean";
import { translatorOf } from "./korean-events";
import KOREAN_EVENTS from "./korean-events.txt?raw";
import { stored } from "./stored";

const NAMES = { en: "English", ko: "한국어" };
export type Language = keyof typeof NAMES;
/** An English text that has a translation. */
export type Phrase = keyof typeof KOREAN;

/** A text of a lesson. */
export type Text = Partial<Record<Language, string>>;

export const language = signal<Language>("en");

/** Begins with the language that was chosen last, or else with that of the browser. */
export function rememberLanguage(): void {
  const chosen = stored<Language>("language", navigator.language.startsWith("ko") ? "ko" : "en");
  language.value = chosen.value;
  language.subscribe((now) => (document.documentElement.lang = chosen.value = now));
}

/** Translates a text if it is known, and replaces `{0}` and `{1}` by the values. */
export function translate(text: string, ...values: (string | number)[]): string {
  const isKnown = language.value === "ko" && Object.hasOwn(KOREAN, text);
  const translated = isKnown ? KOREAN[text as Phrase] : text;
  return translated.replace(/\{(\d)\}/g, (mark, index) => String(values[index] ?? mark));
}

/** The same for the page's own texts: one without a translation does not compile. */
export const t: (text: Phrase, ...values: (string | number)[]) => string = translate;

/** A teacher's lesson may have only one language. */
export function say(text: Text): string {
  return (text[language.value] ?? text.en ?? text.ko ?? "").trim();
}

const toKorean = translatorOf(KOREAN_EVENTS);

/** Translates what the simulator has written: an event, a step, a rule or a failure. */
export function told(text: string): string {
  return language.value === "ko" ? toKorean(text) : text;
}

export function LanguageButton() {
  const other = language.value === "en" ? "ko" : "en";
  return (
    <button class="plain" lang={other} onClick={() => (language.value = other)}>
      {NAMES[other]}
    </button>
  );
}
