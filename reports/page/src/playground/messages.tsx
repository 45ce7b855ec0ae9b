// The panel in which the user steps from message to message, and holds or releases a link.

import { signal, type Signal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";

import { act } from "./forks";
import { useKeys } from "../shared/keys";
import { t, type Phrase } from "../shared/language";
import { isWaiting } from "../shared/playback";
import type { Recording } from "../shared/report";
import { heldLinksAt, hostsOf, isRoutine, type Flight } from "../shared/scene/flights";
import type { LinkMessages } from "../shared/scene/flights";
import { labelOf } from "../shared/scene/words";
import { cursor, report } from "../shared/state";
import { followed, inFlightAt, stepToMessage, stopAt } from "../shared/stepping";

/** A row names this many messages, and counts the rest. */
const LABELS_MAX = 3;

const includesRoutine = signal(false);
const isOnlyElections = signal(false);

function isListed(flight: Flight): boolean {
  if (isOnlyElections.value && flight.purpose !== "votes") return false;
  return includesRoutine.value || !isRoutine(flight);
}

/** Stops at a time when this message is in flight, and lists it whatever the filters are. */
export function offerMessage(flight: Flight): void {
  const time = cursor.value < flight.end ? cursor.value : flight.start;
  stopAt(time, (other) => other === flight || isListed(other));
}

function step(by: 1 | -1): void {
  if (isWaiting.value) return;
  const { traffic, end } = report.value.recording;
  // Leaving the loaded traffic loads more of it.
  const edge = by === 1 ? traffic!.until : traffic!.from - 1;
  stepToMessage(by, isListed, 0 < edge && edge < end ? edge : cursor.value);
}

interface Row extends LinkMessages {
  isHeld: boolean;
  isComplete?: boolean;
}

function keyOf({ from, to }: { from: string; to: string }): string {
  return `${from} → ${to}`;
}

/** One row for each link, with the latest message first. */
function rowsAt(recording: Recording, time: number): Row[] {
  const hosts = hostsOf(recording);
  const rows: Row[] = heldLinksAt(recording, time).map((link) => ({ ...link, isHeld: true }));
  for (const [key, flights] of Map.groupBy(inFlightAt(recording, time), keyOf)) {
    const { from, to } = flights[0]!;
    const canHold = hosts.get(from) !== hosts.get(to) && !rows.some((row) => keyOf(row) === key);
    if (canHold) rows.push({ from, to, flights, isHeld: false });
  }
  const latest = ({ flights }: Row) => flights.at(-1)?.start ?? 0;
  return rows.sort((a, b) => latest(b) - latest(a) || keyOf(a).localeCompare(keyOf(b)));
}

export function Messages() {
  useKeys({ ",": () => step(-1), ".": () => step(1) });
  useEffect(() => () => void (followed.value = undefined), []);
  const list = useRef<HTMLUListElement>(null);
  const next = useRef<HTMLButtonElement>(null);
  // A row disappears when its messages arrive, and must not take the focus with it.
  const hadFocus = list.current?.contains(document.activeElement);
  useLayoutEffect(() => {
    if (hadFocus && !list.current!.contains(document.activeElement)) next.current!.focus();
  });
  const rows = rowsAt(report.value.recording, cursor.value);
  return (
    <section class="box messages" aria-label={t("hold-messages")}>
      <div class="row">
        <button class="button" aria-keyshortcuts="," onClick={() => step(-1)}>
          {t("site-previous-message")} <kbd aria-hidden="true">,</kbd>
        </button>
        <button class="button" aria-keyshortcuts="." ref={next} onClick={() => step(1)}>
          {t("site-next-message")} <kbd aria-hidden="true">.</kbd>
        </button>
        <div class="filters">
          <Checkbox state={isOnlyElections} label="hold-elections" hint="hold-elections-hint" />
          <Checkbox state={includesRoutine} label="hold-routine" hint="hold-routine-hint" />
        </div>
      </div>
      <ul ref={list}>
        {rows.map((row) => (
          <LinkRow key={keyOf(row)} row={row} />
        ))}
      </ul>
      <p class="hint">{t(rows.length > 0 ? "hold-later-messages-wait" : "hold-how")}</p>
    </section>
  );
}

function Checkbox({ state, label, hint }: { state: Signal<boolean>; label: Phrase; hint: Phrase }) {
  return (
    <label title={t(hint)}>
      <input
        type="checkbox"
        checked={state.value}
        onChange={(event) => (state.value = event.currentTarget.checked)}
      />
      {t(label)}
    </label>
  );
}

function LinkRow({ row }: { row: Row }) {
  const { from, to, flights, isHeld } = row;
  const { recording } = report.value;
  const labels = flights.slice(0, LABELS_MAX).map((flight) => labelOf(flight, recording));
  if (flights.length > LABELS_MAX) labels.push("…");
  return (
    <li>
      <b>{keyOf(row)}</b>
      <span>
        {isHeld && (
          <em>{row.isComplete ? t("hold-count", { count: flights.length }) : t("hold-held")}</em>
        )}{" "}
        {labels.join(", ")}
      </span>
      <button
        class="button"
        aria-label={t(isHeld ? "hold-release-link" : "hold-link", { from, to })}
        aria-disabled={isWaiting.value}
        onClick={() => act(isHeld ? { release: [from, to] } : { hold: [from, to] })}
      >
        {t(isHeld ? "hold-release" : "hold-hold")}
      </button>
    </li>
  );
}
