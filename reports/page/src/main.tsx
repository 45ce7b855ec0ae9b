// The entry point. Depending on the embedded data, the page is either a report or the site with its
// lessons and playground.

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
if (data.recording) explore(decodeReport(data));
else {
  Object.assign(contents, data.site);
  lessons.value = contents.lessons;
  if (contents.simulator) {
    loadSimulator(contents.simulator);
    prepareLibrary();
    // Service workers require HTTPS or localhost. Without one, the site still works offline until
    // it is reloaded.
    navigator.serviceWorker?.register("offline.js").catch(() => {});
  }
  const main = document.querySelector("main")!;
  main.replaceChildren();
  rememberLanguage();
  render(<Site />, main);
}
