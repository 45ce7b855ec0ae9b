// Browser storage and file downloads.

import { signal } from "@preact/signals";

/** The format version of all items. It is stored as `KEY-format`; without that, it is 1. */
const FORMAT = 1;

/** Whether an item has a newer format or is damaged, so that changes to it are not saved. */
export const hasUnreadableItem = signal(false);

/** Who shares an item: all tabs, or only this one, in which case it still survives a reload. */
export type Scope = "browser" | "tab";

/** A value in browser storage. Reading its properties subscribes to them, as with a signal. */
export interface Stored<T> {
  readonly value: T;
  /** False while the value is only in memory, because storage is full, blocked or unreadable. */
  readonly isSaved: boolean;
  /** Changes the latest value, which another tab may have written, and saves it at once. */
  update(change: (latest: T) => T): void;
}

type Validator<T> = (value: unknown) => value is T;

/** Returns `undefined` if the item has a newer format or is damaged. */
function read<T>(storage: Storage, key: string, initial: T, isValid: Validator<T>): T | undefined {
  if ((storage.getItem(`${key}-format`) ?? "1") !== String(FORMAT)) return undefined;
  const text = storage.getItem(key);
  if (text === null) return initial;
  try {
    const value: unknown = JSON.parse(text);
    return isValid(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Opens an item. One that cannot be read is never overwritten. */
export function stored<T>(
  key: string,
  initial: T,
  isValid: Validator<T>,
  scope: Scope = "browser",
): Stored<T> {
  const value = signal(initial);
  /** The changes that could not be saved. They apply on top of whatever another tab saves. */
  const unsaved = signal<((latest: T) => T)[]>([]);
  // Even naming a storage throws if the browser blocks it.
  const storage = (): Storage => (scope === "tab" ? sessionStorage : localStorage);

  /** Returns whether the item may be written. */
  const load = (): boolean => {
    try {
      const found = read(storage(), key, initial, isValid);
      if (found === undefined) hasUnreadableItem.value = true;
      else value.value = unsaved.peek().reduce((latest, change) => change(latest), found as T);
      return found !== undefined;
    } catch {
      return false;
    }
  };
  const save = (): boolean => {
    try {
      storage().setItem(`${key}-format`, String(FORMAT));
      storage().setItem(key, JSON.stringify(value.peek()));
      return true;
    } catch {
      return false;
    }
  };

  load();
  addEventListener("storage", (event) => {
    if (event.key === key || event.key === null) load();
  });
  return {
    get value(): T {
      return value.value;
    },
    get isSaved(): boolean {
      return unsaved.value.length === 0;
    },
    update(change: (latest: T) => T): void {
      const isWritable = load();
      value.value = change(value.peek());
      unsaved.value = isWritable && save() ? [] : [...unsaved.peek(), change];
    },
  };
}

export function download(name: string, content: string | Blob): void {
  const link = document.createElement("a");
  // Without a MIME type, browsers append `.txt` to a file name that has no extension.
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
}
