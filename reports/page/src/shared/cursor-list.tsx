// A list that follows the cursor. Only the items around the current one are rendered.

import { useSignal, type Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";

import { t } from "./language";
import { grouped, lastBefore } from "./report";

/** The number of items before and after the current one, while the cursor rests and moves. */
const RESTING = { before: 60, after: 60 };
const MOVING = { before: 5, after: 12 };
/** The cursor rests once it has stayed on an item for this long, in ms. */
const REST = 200;

interface CursorListProps {
  /** The indices of the listed items, in ascending order. */
  items: number[];
  /** The index of the last item up to the cursor, which need not be listed. */
  current: number;
  onChoose: (item: number) => void;
  children: (item: number, isNow: boolean) => ComponentChildren;
}

export function CursorList({ items, current, onChoose, children }: CursorListProps) {
  const list = useRef<HTMLOListElement>(null);
  const place = lastBefore(items, current);
  const now = items[place];
  const rested = useSignal(now);
  useEffect(() => {
    const timer = setTimeout(() => (rested.value = now), REST);
    return () => clearTimeout(timer);
  }, [now]);
  const { before, after } = rested.value === now ? RESTING : MOVING;
  const first = Math.max(0, place - before);
  const shown = items.slice(first, Math.max(place, before) + after + 1);
  const later = items.length - first - shown.length;
  useLayoutEffect(() => {
    const item = list.current!.querySelector<HTMLElement>("[aria-current]");
    // Scroll the list, but never the page.
    list.current!.scrollTop = item ? item.offsetTop - list.current!.clientHeight / 3 : 0;
  }, [now, items, first]);
  const more = (item: number, text: string) => (
    <li class="more">
      <button onClick={() => onChoose(item)}>{text}</button>
    </li>
  );
  return (
    <ol ref={list}>
      {first > 0 && more(items[first - 1]!, t("events-earlier", { count: grouped(first) }))}
      {shown.map((item) => children(item, item === now))}
      {later > 0 && more(items.at(-later)!, t("events-later", { count: grouped(later) }))}
      {shown.length === 0 && <li class="more">{t("events-no-event-matches")}</li>}
    </ol>
  );
}

export function Search({ text, label }: { text: Signal<string>; label: string }) {
  return (
    <input
      id="search"
      type="search"
      placeholder={t("events-search")}
      aria-label={label}
      value={text.value}
      onInput={(event) => (text.value = event.currentTarget.value)}
    />
  );
}

export function Checkbox({ isOn, label }: { isOn: Signal<boolean>; label: string }) {
  return (
    <label>
      <input type="checkbox" checked={isOn.value} onChange={() => (isOn.value = !isOn.value)} />{" "}
      {label}
    </label>
  );
}
