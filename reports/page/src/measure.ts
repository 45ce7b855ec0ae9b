// Sizes of elements and texts.

import { useSignal, type Signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { RefObject } from "preact";

/** The width of an element, from its first layout on; 0 before. */
export function useWidth<T extends Element>(): [RefObject<T | null>, Signal<number>] {
  const element = useRef<T>(null);
  const width = useSignal(0);
  useLayoutEffect(() => {
    width.value = element.current!.clientWidth;
    const observer = new ResizeObserver(([entry]) => {
      width.value = Math.floor(entry!.contentRect.width);
    });
    observer.observe(element.current!);
    return () => observer.disconnect();
  }, []);
  return [element, width];
}

/** In pixels. */
const NARROWEST_LETTER = 3;

const canvas = document.createElement("canvas").getContext("2d")!;
const known = new Map<string, number>();

/** The width of a text in the small font of pictures. */
export function textWidth(text: string): number {
  let width = known.get(text);
  if (width === undefined) {
    // Setting the font is slow, and it never changes.
    if (known.size === 0) canvas.font = `12px ${getComputedStyle(document.body).fontFamily}`;
    width = canvas.measureText(text).width;
    known.set(text, width);
  }
  return width;
}

/** The text, shortened to a width. */
export function fit(text: string, width: number): string {
  // A text from a link can have any length, so no more of it is measured than could fit.
  let end = Math.min(text.length, Math.max(1, Math.ceil(width / NARROWEST_LETTER)));
  if (end === text.length && textWidth(text) <= width) return text;
  while (end > 1 && textWidth(`${text.slice(0, end)}…`) > width) end -= 1;
  return `${text.slice(0, end)}…`;
}
