// The page of `rehearsal ui`: a cluster to watch and to break.

import { computed } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";

import { stoppedSince } from "./cluster";
import { Compare } from "./compare";
import { Controls } from "./controls";
import { CursorBar } from "./cursor-bar";
import { EventList } from "./event-list";
import {
  activate,
  active,
  activeIndex,
  compareOrReturn,
  extend,
  isComparing,
  runs,
  start,
} from "./forks";
import { useKeys } from "./keys";
import { tOn } from "./kraft";
import { LanguageButton, t } from "./language";
import { Logs } from "./logs";
import { columnAt, lastBefore, valueAt } from "./report";
import { Problem } from "./server";
import { cursor, horizon, report } from "./state";
import { download } from "./stored";
import { Legend, Timeline } from "./timeline";

interface LiveProps {
  name: string;
  seed: string;
}

const isOver = computed(() => cursor.value === report.value.story.end);

/** The most important fact at the cursor. */
const status = computed(() => {
  const { clients, ensembles, events, partitions, samples } = report.value.story;
  const time = cursor.value;
  if (partitions.some((one) => one.losses.some((loss) => loss.at <= time))) {
    return t("Acknowledged records were lost.");
  }
  const stopped = clients.filter(
    (one) => stoppedSince(report.value, one.operation, time) !== undefined,
  );
  if (stopped.length > 0)
    return t("Interrupted: {0}.", stopped.map((one) => one.operation).join(", "));
  if ((events.at[events.kinds.indexOf("x")] ?? Infinity) <= time) return t("A check has failed.");
  const sample = lastBefore(samples, time);
  if (clients.length > 0 && clients.every((one) => columnAt(one.done, sample) === 0)) {
    return t("No client has been served yet.");
  }
  return ensembles.some((one) => valueAt(one.state, time)?.leader == null)
    ? tOn(report.value.story, "ZooKeeper has no leader, but no client is interrupted.")
    : t("No client is interrupted.");
});

export function Live({ name, seed }: LiveProps) {
  useEffect(() => void start(), []);
  useKeys({ c: compareOrReturn });
  const isReady = runs.value.length > 0;
  return (
    <div class="live">
      <header class="top">
        <p>
          <b>rehearsal</b> <span>{name}</span> <span>{t("seed {0}", seed)}</span>
        </p>
        {runs.value.length > 1 && <Runs />}
        {isReady && <Save name={name} seed={seed} />}
        <LanguageButton />
      </header>
      <Problem />
      {!isReady ? (
        <p class="hint">{t("Simulating…")}</p>
      ) : isComparing.value ? (
        <Compare />
      ) : (
        <Watch />
      )}
      {isReady && <CursorBar />}
    </div>
  );
}

function Runs() {
  return (
    <>
      <div class="segments">
        {runs.value.map((_, index) => (
          <button aria-pressed={index === activeIndex.value} onClick={() => activate(index)}>
            {t("Run {0}", index + 1)}
          </button>
        ))}
      </div>
      <button class="button" aria-pressed={isComparing.value} onClick={compareOrReturn}>
        {t("Compare")}
      </button>
    </>
  );
}

function Watch() {
  return (
    <>
      <div class="row status">
        <h1 aria-live="polite">{status}</h1>
        {isOver.value && (
          <button class="button primary" onClick={extend}>
            {t("Run for another minute")}
          </button>
        )}
      </div>
      <Controls />
      <Timeline report={report.value} horizon={horizon} />
      <Legend report={report.value} />
      <Logs report={report.value} />
      <EventList />
    </>
  );
}

function Save({ name, seed }: LiveProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { scenario, test, command, fingerprint } = active.value;
  return (
    <>
      <button class="button" onClick={() => dialog.current!.showModal()}>
        {t("Save")}
      </button>
      <dialog ref={dialog} aria-labelledby="save-title">
        <h2 id="save-title">{t("What you did is a scenario")}</h2>
        <div class="row">
          <button class="button primary" onClick={() => download(`${name}.toml`, scenario)}>
            {t("Download the scenario")}
          </button>
          <button class="button" onClick={() => download(`${name.replaceAll("-", "_")}.rs`, test)}>
            {t("Download a Rust test")}
          </button>
          <button class="plain" onClick={() => dialog.current!.close()}>
            {t("Close")}
          </button>
        </div>
        <p class="hint">
          {t("Whoever runs it gets the same run: seed {0}, fingerprint {1}.", seed, fingerprint)}
        </p>
        <pre>{command}</pre>
        <pre tabIndex={0}>{scenario}</pre>
      </dialog>
    </>
  );
}
