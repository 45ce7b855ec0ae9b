// Renders an event as a sentence.

import { signal } from "@preact/signals";

import { render } from "./language";
import { name } from "./report";
import { report } from "./state";

/** Set during lessons, which show zxids as plain transaction numbers and omit session ids. */
export const isForLearners = signal(false);

function withoutHexadecimal(text: string): string {
  const numbered = (zxid: string) => `#${Number(zxid) % 2 ** 32}`;
  return text.replace(/ ?0x[0-9a-f]{12,}/g, "").replace(/0x[0-9a-f]+/g, numbered);
}

export function Sentence({ event }: { event: number }) {
  const { events } = report.value.recording;
  const whole = render(events.texts[event]!);
  const text = isForLearners.value ? withoutHexadecimal(whole) : whole;
  // A step's text already names the action and its target, so the step id is omitted.
  return events.kinds[event] === "!" ? (
    <b>{text}</b>
  ) : (
    <>
      <b>{name(events, event)}</b> {text}
    </>
  );
}
