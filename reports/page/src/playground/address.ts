// Opens the runs that an address names, and keeps the address in step with the runs.

import { effect, untracked } from "@preact/signals";

import { contents } from "../shared/contents";
import { t } from "../shared/language";
import { decodeLink, encodeLink, linkErrorOf, linkTo, type Link } from "../shared/link";
import { isPlaying } from "../shared/playback";
import { subjectWith } from "./cluster-form";
import { active, currentLink, hasActions, runs } from "./forks";
import { keepRuns, linkOfFiles } from "./kept-files";

/** The delay before the address or the loaded traffic is updated after the cursor moves, in ms. */
export const REST = 300;
/** The text after `#run/` for the user's files. Their runs are kept in the tab instead. */
export const OWN_FILES = "files";

/** The last runs in which the user has acted, so that other runs can link back to them. */
export let lastWork: { hash: string; name: string } | undefined;

/**
 * Parses the text after `#run/`: a shared link, a library scenario, the user's files, or an empty
 * string. Returns a message if there is nothing to open.
 */
export async function linkOf(query: string): Promise<Link | string> {
  if (query === "") return { ...linkTo(subjectWith()), ...contents.served };
  if (query === OWN_FILES) return linkOfFiles() ?? t("live-no-files");
  const name = new URLSearchParams(query).get("library");
  if (name === null) return decodeLink(query).catch(() => t(linkErrorOf(query)));
  const scenario = contents.library.find((entry) => entry.name === name)?.source;
  return scenario ? linkTo({ scenario }) : t("site-unknown-scenario", { name });
}

/** Saves each change of the runs or the view. Returns a function that stops doing so. */
export function followInAddress(ownHash: string): () => void {
  let [waiting, hasEnded] = [0, false];
  // A navigation changes the address some time before its `hashchange` event ends this page.
  const isShown = (): boolean => !hasEnded && location.hash === ownHash;

  const save = async (): Promise<void> => {
    // A change during the encoding must schedule another update.
    clearTimeout(waiting);
    waiting = 0;
    if (!isShown()) return;
    if (ownHash === `#run/${OWN_FILES}`) keepRuns(currentLink());
    else {
      const address = await encodeLink(currentLink());
      if (!isShown()) return;
      history.replaceState(null, "", address);
      ownHash = location.hash;
    }
    if (hasActions()) lastWork = { hash: ownHash, name: active.value.name };
  };

  // An action must survive a reload that follows at once.
  const stopRuns = runs.subscribe(() => untracked(save));
  const stopView = effect(() => {
    currentLink();
    waiting ||= window.setTimeout(save, isPlaying.value ? 4 * REST : REST);
  });
  return () => {
    hasEnded = true;
    stopRuns();
    stopView();
  };
}
