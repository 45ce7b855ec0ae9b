// Browser storage and file downloads.

import { signal, type Signal } from "@preact/signals";

/** A signal that is persisted in browser storage, if storage is available. */
export function stored<T>(
  key: string,
  initial: T,
  storage: "localStorage" | "sessionStorage" = "localStorage",
): Signal<T> {
  const value = signal(initial);
  try {
    value.value = JSON.parse(window[storage].getItem(key) ?? "null") ?? initial;
    value.subscribe((now) => window[storage].setItem(key, JSON.stringify(now)));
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
