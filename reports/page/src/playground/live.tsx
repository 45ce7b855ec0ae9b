// The playground, where the user watches a cluster and injects faults.

import { effect, untracked, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";

import { problem } from "../shared/backend";
import { ClusterForm, subjectWith } from "./cluster-form";
import { Compare } from "./compare";
import { contents } from "../shared/contents";
import { CursorBar } from "../shared/cursor-bar";
import { activate, activeIndex, compareOrReturn, currentLink } from "./forks";
import { hasTraffic, isComparing, loadTraffic, open, runs } from "./forks";
import { useKeys } from "../shared/keys";
import { t } from "../shared/language";
import { decodeLink, encodeLink, linkErrorOf, linkTo, type Link } from "../shared/link";
import { ownFiles } from "./own-files";
import { isPlaying } from "../shared/playback";
import { clearFilters } from "../shared/selection";
import { hasOwnFiles, Share } from "./share";
import { Watch } from "./status";

/** The delay before the URL or the loaded traffic is updated after the cursor moves, in ms. */
const REST = 300;

/**
 * Parses the text after `#run/`: a shared link, a library scenario, the dropped files, or an empty
 * string.
 */
async function linkOf(query: string): Promise<Link> {
  const name = new URLSearchParams(query).get("library");
  const scenario = contents.library.find((entry) => entry.name === name)?.source;
  if (scenario) return linkTo({ scenario });
  if (query === "files" && ownFiles.value.length > 0) return linkTo({ files: ownFiles.value });
  if (query === "" || query === "files") {
    return { ...linkTo(subjectWith()), ...contents.served };
  }
  return decodeLink(query);
}

/**
 * Keeps the URL in sync with the current run and cursor time. Returns a function that stops the
 * updates.
 */
function followInAddress(ownHash: string): () => void {
  let [waiting, hasEnded] = [0, false];

  const stop = effect(() => {
    const link = currentLink();
    if (hasOwnFiles(link) || waiting) return;
    waiting = window.setTimeout(
      async () => {
        // A change during the encoding must schedule another update.
        waiting = 0;
        const address = await encodeLink(currentLink());
        // A navigation changes the address some time before its `hashchange` event ends this page.
        if (hasEnded || location.hash !== ownHash) return;
        history.replaceState(null, "", address);
        ownHash = location.hash;
      },
      isPlaying.value ? 4 * REST : REST,
    );
  });
  return () => {
    hasEnded = true;
    stop();
  };
}

export function Playground({ query }: { query: string }) {
  const notice = useSignal("");
  const isOpen = useSignal(false);
  const openedHash = location.hash;
  useEffect(() => {
    let stop = () => {};
    const start = async (link: Link) => {
      const run = await open(link);
      if (!run) return;
      isOpen.value = true;
      const isSame = run.fingerprint === (link.fingerprint ?? run.fingerprint);
      const versions = { linked: link.version ?? "?", current: contents.version };
      if (!isSame) {
        notice.value = t("share-different-run", versions);
      } else if (run.saved_run && run.saved_run.replay !== "identical") {
        notice.value = run.saved_run.message;
      } else if (link.version && link.version !== contents.version) {
        notice.value = t("share-same-run", versions);
      }
      stop = followInAddress(openedHash);
    };
    linkOf(query).then(start, () => (problem.value = t(linkErrorOf(query))));
    return () => stop();
  }, []);
  if (!isOpen.value) return null;
  const { name, seed } = runs.value[activeIndex.value]!;
  return (
    <>
      {notice.value && <pre role="status">{notice.value}</pre>}
      <div class="top about">
        <p>
          <span>{name}</span> <span>{t("live-seed", { seed })}</span>
        </p>
        <ClusterForm subject={untracked(currentLink).subject} />
        {runs.value.length > 1 && <Runs />}
        <Share />
      </div>
      <Live />
    </>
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

function Runs() {
  return (
    <>
      <div class="segments">
        {runs.value.map((_, index) => (
          <button aria-pressed={index === activeIndex.value} onClick={() => activate(index)}>
            {t("live-run", { number: index + 1 })}
          </button>
        ))}
      </div>
      <button class="button" aria-pressed={isComparing.value} onClick={compareOrReturn}>
        {t("live-compare")}
      </button>
    </>
  );
}
