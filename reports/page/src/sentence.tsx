// What happened, as a sentence.

import { signal } from "@preact/signals";

import { render } from "./language";
import { name } from "./report";
import { report } from "./state";

/** In a lesson, a transaction of ZooKeeper is told by its number, and a session has no id. */
export const isForLearners = signal(false);

function withoutHexadecimal(text: string): string {
  const numbered = (zxid: string) => `#${Number(zxid) % 2 ** 32}`;
  return text.replace(/ ?0x[0-9a-f]{12,}/g, "").replace(/0x[0-9a-f]+/g, numbered);
}

export function Sentence({ event }: { event: number }) {
  const { events } = report.value.story;
  const whole = render(events.texts[event]!);
  const text = isForLearners.value ? withoutHexadecimal(whole) : whole;
  // A step says itself what it does to whom. Its name only matters in the scenario.
  return events.kinds[event] === "!" ? (
    <b>{text}</b>
  ) : (
    <>
      <b>{name(events, event)}</b> {text}
    </>
  );
}
