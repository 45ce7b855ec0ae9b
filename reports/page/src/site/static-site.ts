// Loads what `scripts/assemble-site.mjs` leaves out of the static site's page, most urgent first.

import { fetchCompressed, loadSimulator, problem } from "../shared/backend";
import { contents, hasSources } from "../shared/contents";
import { t } from "../shared/language";
import { pictures } from "../playground/library";

async function loadSources(file: string): Promise<void> {
  Object.assign(contents, await (await fetchCompressed(file)).json());
  hasSources.value = true;
}

export async function loadStaticSite(isEmbedded: boolean): Promise<void> {
  hasSources.value = false;
  try {
    await Promise.all([loadSources(contents.sources!), loadSimulator(contents.simulator!)]);
  } catch {
    problem.value = t("site-load-failed");
    return;
  }
  if (isEmbedded) return;
  try {
    // The network may be unavailable by the time the library is opened.
    pictures.value = await (await fetchCompressed("pictures.zstd")).json();
    await navigator.serviceWorker?.register("offline.js");
  } catch {
    // Both are optional. Without a service worker, the site works offline until it is reloaded.
  }
}
