// What a message is called in the picture, and what it says.

import { isId, render, t } from "../language";
import type { Story } from "../report";
import type { Flight } from "./flights";

/**
 * Renders `message-KIND` or its `-label`, by `MessageKind` of `traffic.rs`. An error or a count of
 * one may have its own text.
 */
function textOf(flight: Flight, story: Story, suffix: "" | "-label"): string {
  const { kind, number, error, from, to } = flight;
  const special = [error?.toLowerCase().replaceAll("_", "-"), number === 1 && `one-${kind}`];
  const key = special.find((key) => key && isId(`message-${key}`)) || kind;
  const namesServer = kind === "ballot" || kind === "known-leader";
  const server = story.servers.find(({ id }) => id === number)?.name ?? t("cluster-none");
  const value = namesServer ? server : String(error ?? number);
  return render({ id: `message-${key}${suffix}`, args: { from, to, value } });
}

export function labelOf(flight: Flight, story: Story): string {
  return textOf(flight, story, "-label");
}

export function sentenceOf(flight: Flight, story: Story): string {
  const sentence = textOf(flight, story, "");
  return flight.fate === "arrives" ? sentence : `${sentence} ${t(`message-fate-${flight.fate}`)}`;
}

/** What the protocol calls it. */
export function nameOf(flight: Flight): string {
  return flight.is_answer ? t("message-response-to", { api: flight.name }) : flight.name;
}
