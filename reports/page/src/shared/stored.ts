// Browser storage and file downloads.

import { signal, type Signal } from "@preact/signals";

/** The format version of all items. It is stored as `KEY-format`; without that, it is 1. */
const FORMAT = 1;

/** Whether an item has a newer format or is damaged, so that changes to it are not saved. */
export const hasUnreadableItem = signal(false);

/** Returns `undefined` if the item has a newer format or is damaged. */
function read<T>(key: string, initial: T, isValid: (value: unknown) => value is T): T | undefined {
  if ((localStorage.getItem(`${key}-format`) ?? "1") !== String(FORMAT)) return undefined;
  const text = localStorage.getItem(key);
  if (text === null) return initial;
  try {
    const value: unknown = JSON.parse(text);
    return isValid(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * A signal that is persisted in browser storage, if storage is available. An item that cannot be
 * read is never overwritten.
 */
export function stored<T>(
  key: string,
  initial: T,
  isValid: (value: unknown) => value is T,
): Signal<T> {
  const value = signal(initial);
  try {
    const found = read(key, initial, isValid);
    if (found === undefined) {
      hasUnreadableItem.value = true;
      return value;
    }
    value.value = found;
    localStorage.setItem(`${key}-format`, String(FORMAT));
    value.subscribe((now) => localStorage.setItem(key, JSON.stringify(now)));
  } catch {
    // Storage is unavailable, so the value is kept only in memory.
  }
  return value;
}

export function download(name: string, content: string | Blob): void {
  const link = document.createElement("a");
  // Without a MIME type, browsers append `.txt` to a file name that has no extension.
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
}
