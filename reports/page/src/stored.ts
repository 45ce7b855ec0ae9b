// Values that outlive the page, and files for the reader to keep.

import { signal, type Signal } from "@preact/signals";

/** A signal that the browser keeps, if it is allowed to. */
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
    // Then it lasts as long as the page does.
  }
  return value;
}

export function download(name: string, content: string | Blob): void {
  const link = document.createElement("a");
  // Without a type, a browser adds `.txt` to a name that has no extension.
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
}
