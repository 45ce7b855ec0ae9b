// Lists the events around the cursor, each with its causal chain.

import { computed } from "@preact/signals";

import { Checkbox, CursorList, Search } from "../shared/cursor-list";
import { render, t } from "../shared/language";
import { causesOf, grouped, lastBefore, name, seconds } from "../shared/report";
import { selectedNode, selectedPartition } from "../shared/selection";
import { choose, current, explained, horizon, isDecisive, report } from "../shared/state";
import { Sentence } from "../shared/sentence";
import { keptOnReload } from "../shared/view-state";

const search = keptOnReload("event-search", "");
const showsAll = keptOnReload("all-events", false);

/** The number of events up to the horizon. */
const known = computed(() => lastBefore(report.value.recording.events.at, horizon.value) + 1);

/** The indices of all events that match the search and the filter. */
const matching = computed(() => {
  const { events, guests } = report.value.recording;
  const text = search.value.toLowerCase();
  const [node, partition] = [selectedNode.value, selectedPartition.value];
  const isSelected = (event: number) =>
    (!node || name(events, event) === node) &&
    (!partition || events.names[events.partition[event]!] === partition);
  const isOfGuest = (event: number) => guests.some((guest) => guest.name === name(events, event));
  // Steps, outages and violations are the context of every node and partition.
  const isListed = (event: number) =>
    node || partition
      ? isSelected(event) || "!~x".includes(events.kinds[event]!)
      : showsAll.value ||
        text !== "" ||
        isDecisive(events, event) ||
        isOfGuest(event) ||
        event === explained.value;
  const matches = (event: number) =>
    isListed(event) &&
    (text === "" ||
      `${name(events, event)} ${render(events.texts[event]!)} ${loggerOf(event)}`
        .toLowerCase()
        .includes(text));
  return Array.from({ length: known.value }, (_, event) => event).filter(matches);
});

/** The name of the Kafka or ZooKeeper logger, without its package; empty for other events. */
function loggerOf(event: number): string {
  const { names, logger } = report.value.recording.events;
  return names[logger[event]!]?.replace(/^.*\.(?=[A-Z])/, "") ?? "";
}

export function EventList() {
  return (
    <section class="events" aria-labelledby="events-title">
      <div class="tools">
        <h3 id="events-title">{t("events-title")}</h3>
        <Search text={search} label={t("events-search-events")} />
        {!selectedNode.value && !selectedPartition.value && !search.value && (
          <Checkbox isOn={showsAll} label={t("events-all", { count: grouped(known.value) })} />
        )}
      </div>
      <CursorList items={matching.value} current={current.value} onChoose={choose}>
        {(event, isNow) => <Event key={event} event={event} isNow={isNow} />}
      </CursorList>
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
  const isExplained = explained.value === event;
  const kind = events.kinds[event]!;
  return (
    <li class={`event kind-${MARKS[kind] ?? ""}`} aria-current={isNow ? "time" : undefined}>
      <button class="line" onClick={() => choose(event)}>
        <time>{seconds(events.at[event]!)}</time>
        <span>
          {MARKS[kind] && <em>{t(`events-${MARKS[kind]}`)}</em>} <Sentence event={event} />{" "}
          <small>{loggerOf(event)}</small>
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
