// Filters and other view settings that survive a reload. Another run or report starts without them.

import { signal, type Signal } from "@preact/signals";

import { stored } from "./stored";

type Settings = Record<string, unknown>;

const isSettings = (value: unknown): value is Settings => typeof value === "object" && !!value;
const saved = stored<Settings>("rehearsal-view", {}, isSettings, "tab");

const [navigation] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
const restored: Settings = navigation?.type === "reload" ? saved.value : {};

/** A signal that has its last value after a reload. `name` must be unique. */
export function keptOnReload<T>(name: string, initial: T): Signal<T> {
  const found = restored[name];
  const kept = signal(typeof found === typeof initial ? (found as T) : initial);
  kept.subscribe((value) => saved.update((all) => ({ ...all, [name]: value })));
  return kept;
}
