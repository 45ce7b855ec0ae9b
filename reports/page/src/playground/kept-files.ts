// Holds the user's files and their runs, which the address must not contain. The originals are only
// in memory. A reload restores copies in which the simulator has masked the secrets.

import { signal } from "@preact/signals";

import { ask, problem, type Source } from "../shared/backend";
import { linkTo, type Link } from "../shared/link";
import { stored } from "../shared/stored";

interface Kept {
  names: string[];
  /** `null` until the files are masked, and if that is impossible. */
  masked: Source[] | null;
  runs: Omit<Link, "subject"> | null;
}

function isKept(value: unknown): value is Kept {
  const { names, masked, runs } = (value ?? {}) as Kept;
  return (
    Array.isArray(names) &&
    (masked === null || Array.isArray(masked)) &&
    (runs === null || Array.isArray(runs?.forks))
  );
}

export const kept = stored("own-files", { names: [], masked: null, runs: null }, isKept, "tab");
/** The files that the user has added since the page was loaded. */
export const originals = signal<Source[]>([]);

/** Whether the page was reloaded since the user added files. */
export function isRestored(): boolean {
  return originals.value.length === 0 && kept.value.names.length > 0;
}

/** Whether these are the files whose originals a reload has dropped, so that the runs still fit. */
export function areAddedAgain(files: Source[]): boolean {
  const names = files.map((file) => file.name);
  return isRestored() && String(names.toSorted()) === String(kept.value.names.toSorted());
}

export function replaceFiles(files: Source[]): void {
  const runs = areAddedAgain(files) ? kept.value.runs : null;
  originals.value = files;
  kept.update(() => ({ names: files.map((file) => file.name), masked: null, runs }));
}

/** Stores masked copies of the originals, unless that is done or impossible. */
export async function keepFiles(): Promise<void> {
  const files = originals.value;
  if (kept.value.masked) return;
  const masked = await ask<Source[]>({ mask: files });
  if (files !== originals.value) return;
  if (masked) kept.update((latest) => ({ ...latest, masked }));
  // The analysis reports what is wrong with the files.
  else problem.value = "";
}

export function keepRuns(link: Link): void {
  const runs: Partial<Link> & Kept["runs"] = { ...link };
  // The subject may have the originals.
  delete runs.subject;
  kept.update((latest) => ({ ...latest, runs }));
}

/** The runs of the user's files, or `undefined` if there are no files. */
export function linkOfFiles(): Link | undefined {
  const files = isRestored() ? kept.value.masked : originals.value;
  return files?.length ? { ...linkTo({ files }), ...kept.value.runs } : undefined;
}
