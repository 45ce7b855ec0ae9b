// Measures elements and text.

import { useSignal, type Signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { RefObject } from "preact";

/**
 * Tracks the width of an element, which is 0 until the first layout, and the height that it offers
 * its content, which is infinite unless the element has `contain: size`.
 */
export function useWidth<T extends Element>(): [RefObject<T | null>, Signal<number>, Signal<number>] {
  const element = useRef<T>(null);
  const width = useSignal(0);
  const heightLimit = useSignal(Infinity);
  useLayoutEffect(() => {
    width.value = element.current!.clientWidth;
    const observer = new ResizeObserver(([entry]) => {
      const { contentRect, target } = entry!;
      width.value = Math.floor(contentRect.width);
      const isLimited = getComputedStyle(target).contain === "size";
      heightLimit.value = isLimited ? Math.floor(contentRect.height) : Infinity;
    });
    observer.observe(element.current!);
    return () => observer.disconnect();
  }, []);
  return [element, width, heightLimit];
}

/** The width of the narrowest character, in pixels. */
const NARROWEST_LETTER = 3;

const canvas = document.createElement("canvas").getContext("2d")!;
const known = new Map<string, number>();

/** The width of `text` in the small font that diagrams use. */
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

/** Truncates `text` with an ellipsis to fit `width`. */
export function fit(text: string, width: number): string {
  // Text from a shared link can be arbitrarily long, so measure only as much as could fit.
  let end = Math.min(text.length, Math.max(1, Math.ceil(width / NARROWEST_LETTER)));
  if (end === text.length && textWidth(text) <= width) return text;
  while (end > 1 && textWidth(`${text.slice(0, end)}…`) > width) end -= 1;
  return `${text.slice(0, end)}…`;
}
