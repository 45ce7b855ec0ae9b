// Makes the screenshots in `docs/pictures`. `npm run pictures`

import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import { rehearsal, root, serve, startBrowser } from "./programs.mjs";

const WIDTH = 1180;
const folder = join(root, "docs/pictures");

const browser = await startBrowser();
const viewport = { width: WIDTH, height: 1000 };
const page = await browser.newPage({ viewport, deviceScaleFactor: 1.5, reducedMotion: "reduce" });
await page.setContent(reportOf("lose-two-of-three-zookeepers-then-a-leader-broker"));
await screenshot("report", ".panels");
await livePage();
await lesson();
await browser.close();

function reportOf(scenario) {
  const file = join(folder, "report.html");
  rehearsal(["run", scenario, "--html", file]);
  const html = readFileSync(file, "utf8");
  rmSync(file);
  return html;
}

/** The page from its top to the end of an element. */
async function screenshot(name, last) {
  const bottom = (element) => element.getBoundingClientRect().bottom + scrollY;
  const height = Math.ceil(await page.locator(last).first().evaluate(bottom)) + 20;
  const [path, clip] = [join(folder, `${name}.png`), { x: 0, y: 0, width: WIDTH, height }];
  await page.screenshot({ path, clip, fullPage: true, style: ".cursor-bar { display: none }" });
}

async function livePage() {
  const { url, stop } = await serve(["ui"]);
  const click = (name) => page.getByRole("button", { name }).first().click();
  await page.goto(url);
  for (const [done, node] of [/^controller-\d: (leads|active|is)/, /leads orders-0$/].entries()) {
    for (let tens = 0; tens < 3; tens++) await click("Ten seconds later");
    await click(node);
    await click(/^Kill$/);
    await page.locator(".history li").nth(done).waitFor();
  }
  await click("Ten seconds later");
  await click(/^kafka-\d: serves/);
  await screenshot("ui", ".legend");
  stop();
}

async function lesson() {
  const { url, stop } = await serve(["learn"]);
  await page.goto(`${url}#two-of-three-lost`);
  await page.locator(".claims").waitFor();
  for (const no of await page.getByRole("button", { name: "No" }).all()) await no.click();
  await page.locator(".next").click();
  await screenshot("learn", ".legend + .hint");
  stop();
}
