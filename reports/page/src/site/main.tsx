// The entry point. Depending on the embedded data, the page is either a report or the site with its
// lessons and playground.

import { render } from "preact";

import { contents } from "../shared/contents";
import { Embed } from "../course/embed";
import { explore } from "../report/explore";
import { rememberLanguage, setLinkedLanguage } from "../shared/language";
import { decodeReport } from "../shared/report";
import { Site } from "./site";
import { loadStaticSite } from "./static-site";

const data = JSON.parse(document.getElementById("data")!.textContent!);
if (data.recording) explore(decodeReport(data));
else {
  Object.assign(contents, data.site);
  const [page, name = "", place = ""] = location.hash.split("/");
  const isEmbedded = page === "#embed";
  if (contents.simulator) loadStaticSite(isEmbedded);
  const main = document.querySelector("main")!;
  main.replaceChildren();
  if (isEmbedded) {
    setLinkedLanguage();
    render(<Embed name={name} place={place} />, main);
  } else {
    rememberLanguage();
    render(<Site />, main);
  }
}
