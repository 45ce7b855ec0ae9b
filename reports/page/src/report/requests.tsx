// Lists the decoded requests around the cursor, each with its response.

import { computed, signal } from "@preact/signals";

import { Checkbox, CursorList, Search } from "../shared/cursor-list";
import { t } from "../shared/language";
import { grouped, lastBefore, seconds, type Exchange } from "../shared/report";
import { selectedNode, selectedPartition } from "../shared/selection";
import { cursor, horizon, moveTo, report } from "../shared/state";
import { keptOnReload } from "../shared/view-state";

const search = keptOnReload("request-search", "");
const showsOnlyErrors = keptOnReload("only-errors", false);
/** The exchange whose fields are shown. */
const opened = signal(-1);

const exchanges = computed(() => report.value.requests?.exchanges ?? []);
const sendTimes = computed(() => exchanges.value.map((exchange) => exchange.sent));

const matching = computed(() => {
  const [node, partition] = [selectedNode.value, selectedPartition.value];
  const text = search.value.toLowerCase();
  const matches = ({ from, to, api, partitions, request, response, errors }: Exchange) =>
    (!node || from === node || to === node) &&
    (!partition || partitions.includes(partition)) &&
    (!showsOnlyErrors.value || errors.length > 0) &&
    (!text || [from, to, api, request, response, ...errors].join(" ").toLowerCase().includes(text));
  return exchanges.value.flatMap((exchange, index) => (matches(exchange) ? [index] : []));
});

/** The number of matching exchanges that were sent up to the horizon. */
const known = computed(
  () => lastBefore(matching.value, lastBefore(sendTimes.value, horizon.value)) + 1,
);
const listed = computed(() => matching.value.slice(0, known.value));

/** The opened exchange if it was sent at the cursor, otherwise the last one up to the cursor. */
const current = computed(() =>
  sendTimes.value[opened.value] === cursor.value
    ? opened.value
    : lastBefore(sendTimes.value, cursor.value),
);

export function Requests() {
  const dropped = report.value.requests?.dropped ?? 0;
  return (
    <section class="events requests" aria-label={t("tab-requests")}>
      <div class="tools">
        <Search text={search} label={t("requests-search")} />
        <Checkbox isOn={showsOnlyErrors} label={t("requests-only-errors")} />
        {dropped > 0 && <label>{t("requests-dropped", { count: grouped(dropped) })}</label>}
      </div>
      <CursorList
        items={listed.value}
        current={current.value}
        onChoose={(index) => moveTo(sendTimes.value[index]!)}
      >
        {(index, isNow) => <Row key={index} index={index} isNow={isNow} />}
      </CursorList>
    </section>
  );
}

function latency({ sent, ended }: Exchange): string {
  if (ended === null) return "";
  return ended - sent < 1e6 ? `${((ended - sent) / 1e3).toFixed(1)} ms` : seconds(ended - sent, 1);
}

function Row({ index, isNow }: { index: number; isNow: boolean }) {
  const exchange = exchanges.value[index]!;
  const { sent, from, to, api, version, errors, repeats, last_sent } = exchange;
  const isOpen = opened.value === index;
  const open = () => {
    opened.value = isOpen ? -1 : index;
    moveTo(sent);
  };
  return (
    <li class="event" aria-current={isNow ? "time" : undefined}>
      <button class="line" aria-expanded={isOpen} onClick={open}>
        <time>{seconds(sent)}</time>
        <span class="route">
          {from} → {to}
        </span>
        <span class="what">
          <b>{api}</b> <strong>{errors.join(", ")}</strong>{" "}
          {repeats > 0 && (
            <small>
              {t("requests-repeats", { count: grouped(repeats), time: seconds(last_sent) })}
            </small>
          )}
        </span>
        <small>{latency(exchange)}</small>
      </button>
      {isOpen && (
        <dl>
          <dt>
            {t("requests-request")} {version !== null && `v${version}`}
          </dt>
          <dd>{exchange.request}</dd>
          <dt>{t("requests-response")}</dt>
          <dd>{exchange.response ?? t("requests-no-response")}</dd>
        </dl>
      )}
    </li>
  );
}
