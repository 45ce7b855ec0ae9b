// Makes everything in `scenarios/pictures`: the screenshots of the README, and a page with the
// timeline of each scenario of the library. `npm run pictures`

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { rehearsal, root, serve, startBrowser } from "./programs.mjs";

const WIDTH = 1180;
const folder = join(root, "scenarios/pictures");
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder);

const browser = await startBrowser();
const viewport = { width: WIDTH, height: 1000 };
const page = await browser.newPage({ viewport, deviceScaleFactor: 1.5, reducedMotion: "reduce" });
await page.setContent(reportOf("lose-two-of-three-zookeepers-then-a-leader-broker"));
await screenshot("report", ".panels");
await livePage();
await lesson();
await library();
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
  for (const [done, node] of [/^zk-\d: leads/, /leads orders-0$/].entries()) {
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

async function library() {
  let text =
    "# The library in pictures\n\n" +
    "Each scenario of the library with seed 1. Grey works, and orange does not;\n" +
    "[docs/reference/reports.md](../../reports/README.md) explains the rest. `rehearsal ui NAME` lets you\n" +
    "step into one. `npm run pictures` in `reports/page` makes this folder: do not edit it.\n";
  for (const line of rehearsal(["list", "--json"]).trim().split("\n")) {
    const { name, summary } = JSON.parse(line);
    const { headline, svg } = await page.evaluate(extract, reportOf(name));
    writeFileSync(join(folder, `${name}.svg`), `${svg}\n`);
    const paragraph = summary.replace(/(.{1,100})(?: |$)/g, "$1\n");
    text += `\n## [${name}](../library/${name}.toml)\n\n${paragraph}\n![${headline}](${name}.svg)\n`;
  }
  writeFileSync(join(folder, "README.md"), text);
}

/** The picture that a report has without JavaScript, with the styles that it needs. */
function extract(html) {
  const report = new DOMParser().parseFromString(html, "text/html");
  const svg = report.querySelector("svg");
  const isNeeded = ({ selectorText }) =>
    selectorText === ":root" || (selectorText && svg.querySelector(selectorText));
  const rules = [...report.styleSheets[0].cssRules].filter(isNeeded);
  const style = report.createElementNS(svg.namespaceURI, "style");
  style.textContent = rules.map((rule) => rule.cssText).join("");
  svg.prepend(style);
  svg.setAttribute("style", "background: white; font-family: Helvetica, Arial, sans-serif");
  const headline = report.querySelector("h1").textContent;
  return { headline, svg: new XMLSerializer().serializeToString(svg) };
}
