// Lists the events around the cursor, each with its causal chain.

import { computed, signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";

import { render, t } from "./language";
import { causesOf, grouped, lastBefore, name, seconds } from "./report";
import { choose, current, explained, horizon, isDecisive, report } from "./state";
import { Sentence } from "./sentence";

/** The number of events shown on either side of the current event. */
const AROUND = 15;

const search = signal("");
const showsAll = signal(false);

/** The number of events up to the horizon. */
const known = computed(() => lastBefore(report.value.recording.events.at, horizon.value) + 1);

/** The indices of all events that match the search and the filter. */
const matching = computed(() => {
  const { events } = report.value.recording;
  const text = search.value.toLowerCase();
  const matches = (event: number) =>
    (showsAll.value || isDecisive(events, event) || event === explained.value) &&
    (text === "" ||
      `${name(events, event)} ${render(events.texts[event]!)}`.toLowerCase().includes(text));
  return Array.from({ length: known.value }, (_, event) => event).filter(matches);
});

export function EventList() {
  const place = lastBefore(matching.value, current.value);
  const first = Math.max(0, place - AROUND);
  const shown = matching.value.slice(first, place + AROUND + 1);
  const later = matching.value.length - first - shown.length;
  const now = matching.value[place];
  return (
    <section class="events" aria-labelledby="events-title">
      <div class="tools">
        <h3 id="events-title">{t("events-title")}</h3>
        <input
          id="search"
          type="search"
          placeholder={t("events-search")}
          aria-label={t("events-search-events")}
          value={search.value}
          onInput={(event) => (search.value = event.currentTarget.value)}
        />
        <label>
          <input
            type="checkbox"
            checked={showsAll.value}
            onChange={(event) => (showsAll.value = event.currentTarget.checked)}
          />{" "}
          {t("events-all", { count: grouped(known.value) })}
        </label>
      </div>
      <ol>
        {first > 0 && <li class="more">{t("events-earlier", { count: grouped(first) })}</li>}
        {shown.map((event) => (
          <Event key={event} event={event} isNow={event === now} />
        ))}
        {later > 0 && <li class="more">{t("events-later", { count: grouped(later) })}</li>}
        {shown.length === 0 && <li class="more">{t("events-no-event-matches")}</li>}
      </ol>
    </section>
  );
}

const MARKS: Record<string, "step" | "client" | "failed"> = {
  "!": "step",
  "~": "client",
  x: "failed",
};

function Event({ event, isNow }: { event: number; isNow: boolean }) {
  const { events } = report.value.recording;
  const element = useRef<HTMLLIElement>(null);
  const isExplained = explained.value === event;
  useEffect(() => {
    const item = element.current!;
    const list = item.parentElement!;
    // Scroll the list, but never the page.
    if (isNow) list.scrollTop = item.offsetTop - list.clientHeight / 3;
  }, [isNow]);
  const kind = events.kinds[event]!;
  return (
    <li
      ref={element}
      class={`event kind-${MARKS[kind] ?? ""}`}
      aria-current={isNow ? "time" : undefined}
    >
      <button class="line" onClick={() => choose(event)}>
        <time>{seconds(events.at[event]!)}</time>
        <span>
          {MARKS[kind] && <em>{t(`events-${MARKS[kind]}`)}</em>} <Sentence event={event} />
        </span>
      </button>
      {kind !== "!" && (
        <button
          class="why"
          aria-expanded={isExplained}
          aria-label={t("events-why-label", {
            node: name(events, event),
            event: render(events.texts[event]!),
          })}
          onClick={() => {
            choose(event);
            explained.value = isExplained ? -1 : event;
          }}
        >
          {t("events-why")}
        </button>
      )}
      {isExplained && <Causes event={event} />}
    </li>
  );
}

function Causes({ event }: { event: number }) {
  const { events } = report.value.recording;
  const causes = causesOf(report.value, event).filter((cause) => cause < known.value);
  const seen = new Set<number>();
  return (
    <ol class="causes" aria-label={t("events-causes")}>
      {causes.length === 0 && <li>{t("events-no-causes")}</li>}
      {causes.map((cause) => {
        const rule = events.rule[cause]!;
        const isNew = rule !== -1 && !seen.has(rule);
        seen.add(rule);
        return (
          <li key={cause}>
            <button
              class="line"
              onClick={() => {
                choose(cause);
                if (events.kinds[cause] !== "!") explained.value = cause;
              }}
            >
              <time>{seconds(events.at[cause]!)}</time>
              <span>
                <Sentence event={cause} />
              </span>
            </button>
            {isNew && <p>{render(events.rules[rule]!)}</p>}
          </li>
        );
      })}
    </ol>
  );
}
