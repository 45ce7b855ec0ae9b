// Labels and descriptions for the messages in the diagram.

import { isId, render, t } from "../language";
import type { Recording } from "../report";
import type { Flight } from "./flights";

/**
 * Renders `message-KIND` or `message-KIND-label`, where KIND is a `MessageKind` from `traffic.rs`.
 * A specific error, a count of one or the response to a pre-vote may have its own text.
 */
function textOf(flight: Flight, recording: Recording, suffix: "" | "-label"): string {
  const { kind, number, error, text, from, to } = flight;
  const special = [
    error?.toLowerCase().replaceAll("_", "-"),
    number === 1 && `one-${kind}`,
    flight.answers_pre_vote && `pre-vote-${kind}`,
  ];
  const key = special.find((key) => key && isId(`message-${key}`)) || kind;
  const namesServer = kind === "ballot" || kind === "known-leader";
  const server = recording.servers.find(({ id }) => id === number)?.name ?? t("cluster-none");
  const value = namesServer ? server : String(text ?? error ?? number);
  return render({ id: `message-${key}${suffix}`, args: { from, to, value } });
}

export function labelOf(flight: Flight, recording: Recording): string {
  return textOf(flight, recording, "-label");
}

export function sentenceOf(flight: Flight, recording: Recording): string {
  const sentence = textOf(flight, recording, "");
  return flight.fate === "arrives" ? sentence : `${sentence} ${t(`message-fate-${flight.fate}`)}`;
}

/** The protocol's name for the message. */
export function nameOf(flight: Flight): string {
  return flight.is_answer ? t("message-response-to", { api: flight.name }) : flight.name;
}
