// Renders lesson text. A blank line starts a paragraph, and backticks mark code.

import { say, type Text } from "./language";

function marked(text: string) {
  return text
    .split("`")
    .map((part, index) => (index % 2 === 1 ? <code>{part}</code> : unbroken(part)));
}

/** A name such as `kafka-2` stays on one line. */
function unbroken(text: string) {
  const parts = text.split(/([a-z]+-\d+)/);
  return parts.map((part, index) =>
    index % 2 === 1 ? <span class="unbroken">{part}</span> : part,
  );
}

export function Inline({ text }: { text: Text }) {
  return <>{marked(say(text))}</>;
}

export function Paragraphs({ text }: { text: Text }) {
  return say(text)
    .split(/\n\s*\n/)
    .map((part) => <p>{marked(part)}</p>);
}
