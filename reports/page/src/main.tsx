// One page is a report, or the site with its lessons and its playground: its data says which.

import { render } from "preact";

import { loadSimulator } from "./backend";
import { contents } from "./contents";
import { lessons } from "./course";
import { explore } from "./explore";
import { rememberLanguage } from "./language";
import { prepareLibrary } from "./library";
import { decodeReport } from "./report";
import { Site } from "./site";

const data = JSON.parse(document.getElementById("data")!.textContent!);
if (data.story) explore(decodeReport(data));
else {
  Object.assign(contents, data.site);
  lessons.value = contents.lessons;
  if (contents.simulator) {
    loadSimulator(contents.simulator);
    prepareLibrary();
    // Browsers allow it with HTTPS or on this computer. Elsewhere, only a reload needs the network.
    navigator.serviceWorker?.register("offline.js").catch(() => {});
  }
  const main = document.querySelector("main")!;
  main.replaceChildren();
  rememberLanguage();
  render(<Site />, main);
}
