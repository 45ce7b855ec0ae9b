// Localisation: language selection and message formatting.

import { FluentBundle, FluentResource } from "@fluent/bundle";
import { signal } from "@preact/signals";

import type { Variables } from "../generated/message-ids";
import type { Localizable } from "./report";
import { stored } from "./stored";

const ENGLISH = import.meta.glob<string>(["../../../locales/en/*.ftl", "!**/simulator.ftl"], {
  query: "?raw",
  import: "default",
  eager: true,
});
const NAMES = { en: "English", ko: "한국어" };
export type Language = keyof typeof NAMES;
/** The id of one of the page's own messages. */
export type Id = keyof Variables;
/** The id of a message without variables. */
export type Phrase = { [Key in Id]: [Variables[Key]] extends [never] ? Key : never }[Id];

/** Lesson text, keyed by language. */
export type Text = Partial<Record<Language, string>>;

export const language = signal<Language>("en");

function isLanguage(value: unknown): value is Language {
  return value === "en" || value === "ko";
}

/** Selects the language in the address, such as `?lang=ko`. Returns whether there is one. */
export function setLinkedLanguage(): boolean {
  const linked = new URLSearchParams(location.search).get("lang");
  if (!isLanguage(linked)) return false;
  document.documentElement.lang = language.value = linked;
  return true;
}

/** Selects the link's language, the last one or the browser's, and persists later changes. */
export function rememberLanguage(): void {
  const chosen = stored("language", navigator.language.startsWith("ko") ? "ko" : "en", isLanguage);
  language.value = chosen.value;
  // If the language stayed in the address, a reload would undo a later change.
  if (setLinkedLanguage()) history.replaceState(null, "", location.pathname + location.hash);
  language.subscribe((now) => {
    document.documentElement.lang = now;
    chosen.update(() => now);
  });
}

function bundleOf(locale: Language, ...catalogues: string[]): FluentBundle {
  // Neither language needs Unicode bidi isolation marks.
  const bundle = new FluentBundle(locale, { useIsolating: false });
  for (const catalogue of catalogues) bundle.addResource(new FluentResource(catalogue));
  return bundle;
}

function embedded(id: string): string {
  return document.getElementById(id)?.textContent ?? "";
}

const BUNDLES = {
  en: bundleOf("en", ...Object.values(ENGLISH), embedded("simulator")),
  ko: bundleOf("ko", embedded("korean")),
};

export function isId(id: string): id is Id {
  return BUNDLES.en.hasMessage(id);
}

function format(id: string, args: Record<string, Localizable | number> = {}): string {
  const bundle = BUNDLES[language.value];
  const pattern = bundle.getMessage(id)?.value;
  // Pass numbers as strings, so that epochs and offsets get no thousands separators.
  const texts = Object.entries(args).map(([name, value]) => [
    name,
    typeof value === "number" ? String(value) : render(value),
  ]);
  return pattern ? bundle.formatPattern(pattern, Object.fromEntries(texts), []) : id;
}

/** Formats a UI message. An unknown id or a missing variable is a compile error. */
export function t(id: Phrase): string;
export function t<Key extends Id>(id: Key, args: Record<Variables[Key], string | number>): string;
export function t(id: Id, args?: Record<string, string | number>): string {
  return format(id, args);
}

/** Formats a simulator message: an event, a step, a rule, a violation or a lane label. */
export function render(message: Localizable): string {
  if (typeof message === "string") return message;
  return Array.isArray(message) ? message.map(render).join("") : format(message.id, message.args);
}

/** The variable that selects the wording for a ZooKeeper or a KRaft cluster. */
export function modeOf(cluster: { is_kraft: boolean }): string {
  return cluster.is_kraft ? "kraft" : "zookeeper";
}

/**
 * Returns lesson text in the current language, with a fallback because a custom lesson may have
 * only one language.
 */
export function say(text: Text): string {
  return (text[language.value] ?? text.en ?? text.ko ?? "").trim();
}

export function LanguageButton() {
  const other = language.value === "en" ? "ko" : "en";
  return (
    <button class="plain" lang={other} onClick={() => (language.value = other)}>
      {NAMES[other]}
    </button>
  );
}
