// The playground, where the user watches a cluster and injects faults.

import { untracked, useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";

import { problem } from "../shared/backend";
import { followInAddress, lastWork, linkOf, OWN_FILES, REST } from "./address";
import { ClusterForm } from "./cluster-form";
import { Compare } from "./compare";
import { contents } from "../shared/contents";
import { CursorBar } from "../shared/cursor-bar";
import { activate, active, activeIndex, compareOrReturn, currentLink, deleteRun } from "./forks";
import { hasActions, hasTraffic, isComparing, loadTraffic, open, runs, type Run } from "./forks";
import { isRestored } from "./kept-files";
import { useKeys } from "../shared/keys";
import { t } from "../shared/language";
import type { Link } from "../shared/link";
import { isPlaying } from "../shared/playback";
import { clearFilters } from "../shared/selection";
import { Share } from "./share";
import { Watch } from "./status";

/** Says how a run relates to the one that was linked, saved or shown before a reload. */
function noticeOf(query: string, link: Link, run: Run): string {
  const versions = { linked: link.version ?? "?", current: contents.version };
  if (run.fingerprint !== (link.fingerprint ?? run.fingerprint)) {
    if (query === OWN_FILES) return t("live-differs-after-reload");
    const isSameVersion = link.version === contents.version;
    return isSameVersion ? t("share-edited-link") : t("share-different-run", versions);
  }
  if (query === OWN_FILES && isRestored()) return t("live-masked-files");
  if (run.saved_run && run.saved_run.replay !== "identical") return run.saved_run.message;
  return link.version && link.version !== contents.version ? t("share-same-run", versions) : "";
}

export function Playground({ query }: { query: string }) {
  const notice = useSignal("");
  const isOpen = useSignal(false);
  const openedHash = location.hash;
  const earlier = useRef(lastWork?.hash === openedHash ? undefined : lastWork).current;
  useEffect(() => {
    let stop = () => {};
    const start = async (link: Link | string): Promise<void> => {
      if (typeof link === "string") return void (problem.value = link);
      const run = await open(link);
      if (!run) return;
      isOpen.value = true;
      notice.value = noticeOf(query, link, run);
      stop = followInAddress(openedHash);
    };
    linkOf(query).then(start);
    return () => stop();
  }, []);
  if (!isOpen.value) return null;
  return (
    <>
      {notice.value && <pre role="status">{notice.value}</pre>}
      <div class="top about">
        <p>
          <span>{active.value.name}</span> <Seed onChange={() => (notice.value = "")} />
          {earlier && <a href={earlier.hash}>{t("live-earlier-runs", { name: earlier.name })}</a>}
        </p>
        <ClusterForm subject={untracked(currentLink).subject} />
        {runs.value.length > 1 && <Runs />}
        <Share />
      </div>
      <Live />
    </>
  );
}

/** Another seed repeats the actions of all runs. */
function Seed({ onChange }: { onChange: () => void }) {
  const change = async (input: HTMLInputElement): Promise<void> => {
    const seed = input.value.trim();
    const isWanted = !hasActions() || confirm(t("live-change-seed", { seed }));
    if (isWanted && (await open({ ...currentLink(), seed }))) onChange();
    input.value = active.value.seed;
  };
  return (
    <label class="row seed">
      {t("live-seed")}
      <input
        inputMode="numeric"
        defaultValue={active.value.seed}
        onChange={(event) => change(event.currentTarget)}
      />
    </label>
  );
}

/** Loads more messages when the cursor leaves those that are loaded. */
export function useTraffic(): void {
  const lacksTraffic = !hasTraffic.value;
  useEffect(() => {
    const waiting = lacksTraffic ? window.setTimeout(loadTraffic, REST) : 0;
    return () => clearTimeout(waiting);
  }, [lacksTraffic]);
}

/** Shows the open runs. `children` are shown next to the diagram. */
export function Live({ children }: { children?: ComponentChildren }) {
  useKeys({ c: compareOrReturn });
  useEffect(() => () => void (isPlaying.value = false), []);
  useEffect(() => clearFilters, []);
  useTraffic();
  return (
    <div class={children || isComparing.value ? "live" : "live window"}>
      {isComparing.value ? <Compare /> : <Watch>{children}</Watch>}
      <CursorBar />
    </div>
  );
}

export function RunSelector(): JSX.Element {
  return (
    <div class="segments">
      {runs.value.map((_, index) => (
        <button aria-pressed={index === activeIndex.value} onClick={() => activate(index)}>
          {t("live-run", { number: index + 1 })}
        </button>
      ))}
    </div>
  );
}

function Runs() {
  return (
    <>
      <RunSelector />
      <button class="button" aria-pressed={isComparing.value} onClick={compareOrReturn}>
        {t("live-compare")}
      </button>
      <button class="button" onClick={deleteRun}>
        {t("live-delete")}
      </button>
    </>
  );
}
