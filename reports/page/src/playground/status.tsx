// The active run of the playground: its status at the cursor, its verdict, and its panels.

import { computed } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";

import { Tabs } from "../report/tabs";
import { Timeline } from "../report/timeline";
import { render, t } from "../shared/language";
import { Filters } from "../shared/selection";
import { cursor, horizon, report } from "../shared/state";
import { Controls } from "./controls";
import { extend } from "./forks";

const isOver = computed(() => cursor.value === report.value.recording.end);

const status = computed(() => {
  const [, message] = report.value.statuses.findLast(([from]) => from <= cursor.value)!;
  return render(message);
});

/** The result of the whole run, as `rehearsal run` reports it for the exported scenario. */
export function Verdict(): JSX.Element {
  const { verdict, headline, reasons } = report.value;
  return (
    <div class={`run-verdict is-${verdict}`}>
      <p>
        <b title={t(`verdict-${verdict}`)}>{verdict.toUpperCase()}</b>{" "}
        <span lang="en">{headline}</span>
      </p>
      {reasons.map((reason, index) => (
        <p key={index} lang="en">
          {reason}
        </p>
      ))}
    </div>
  );
}

/** A challenge has `children`, and is judged by its goals instead of a verdict. */
export function Watch({ children }: { children?: ComponentChildren }): JSX.Element {
  const { verdict } = report.value;
  return (
    <>
      <div class="row status">
        <h1 aria-live="polite" tabIndex={-1}>
          {status}
        </h1>
        {isOver.value && (
          <button class="button primary" onClick={extend}>
            {t("live-run-for-another-minute")}
          </button>
        )}
        <div class="actions">
          {!children && (
            <details class={`verdict-details is-${verdict}`} open={isOver.value}>
              <summary>{t("verdict-of-run", { verdict: verdict.toUpperCase() })}</summary>
              <Verdict />
            </details>
          )}
          <Filters recording={report.value.recording} />
        </div>
      </div>
      <Controls>{children}</Controls>
      <Timeline report={report.value} horizon={horizon} isDense />
      <Tabs />
    </>
  );
}
