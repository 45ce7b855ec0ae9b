// Saves a screenshot of the end of every lesson step, for review:
//
//   node scripts/screenshots.mjs OUT [LESSON...] [OPTIONS]
//
//   LESSON          a lesson's name or number, or one step, as in `quorum/3`; by default, all
//   --lessons DIR   the lessons in this directory, instead of the built-in ones
//   --sizes LIST    widths, or widths and heights: `1440,390,1280x720`; by default, 1440x900
//   --schemes LIST  `light,dark`; by default, light
//   --language ko   the Korean text
//   --projector     projector mode
//   --start         also saves the start of each step
//   --pictures      saves only the pictures, without any prose

import { join, resolve } from "node:path";
import { parseArgs } from "node:util";

import { serve, startBrowser } from "./programs.mjs";

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    lessons: { type: "string" },
    sizes: { type: "string", default: "1440" },
    schemes: { type: "string", default: "light" },
    language: { type: "string", default: "en" },
    projector: { type: "boolean" },
    start: { type: "boolean" },
    pictures: { type: "boolean" },
  },
});
const [directory, ...chosen] = positionals;
if (!directory) throw new Error("the first argument must be the output directory");

const server = await serve(options.lessons ? ["learn", resolve(options.lessons)] : ["learn"]);
const browser = await startBrowser();
const page = await browser.newPage({ reducedMotion: "reduce", locale: options.language });
page.on("pageerror", (error) => console.error(page.url(), error));

async function save(name) {
  for (const colorScheme of options.schemes.split(",")) {
    await page.emulateMedia({ colorScheme });
    // The diagram is measured in one frame, and scaled in the next.
    for (let frame = 0; frame < 2; frame++) {
      await page.evaluate(() => new Promise(requestAnimationFrame));
    }
    const path = join(directory, `${name}-${page.viewportSize().width}-${colorScheme}.png`);
    const clip = options.pictures ? await page.locator(".step-views").boundingBox() : undefined;
    await page.screenshot({ path, clip, fullPage: true });
  }
}

async function saveStep(lesson, number, step) {
  // The page is not reloaded, so each variant is simulated only once.
  await page.evaluate((hash) => (location.hash = hash), `lesson/${lesson}/${step}`);
  await page.locator(`.screen[data-step="${lesson}/${step}"]`).waitFor();
  // With reduced motion, a step jumps to its end once its question is skipped.
  await page.evaluate(() => document.querySelector(".question:not(.answered) .plain")?.click());
  const name = `${String(number).padStart(2, "0")}-${lesson}-${step}`;
  await save(`${name}-end`);
  if (!options.start) return;
  await page.locator(".transport input").fill("0");
  await page.evaluate(() => scrollTo(0, 0));
  await save(`${name}-start`);
}

await page.goto(server.url);
// Fixed elements would cover a part of the picture.
await page.addStyleTag({
  content: ".busy { display: none } @media (max-width: 900px) { .turning { display: none } }",
});
if (options.projector) {
  await page.evaluate(() => document.documentElement.classList.add("projector"));
}
if (options.pictures) {
  await page.addStyleTag({ content: "figcaption { visibility: hidden }" });
}
const { lessons } = JSON.parse(await page.locator("#data").textContent()).site;
const names = lessons.map((lesson) => lesson.name);
for (const size of options.sizes.split(",")) {
  const [width, height = 900] = size.split("x").map(Number);
  await page.setViewportSize({ width, height });
  for (const choice of chosen.length > 0 ? chosen : names) {
    const [lesson, onlyStep] = choice.split("/");
    const name = names[Number(lesson) - 1] ?? lesson;
    const number = names.indexOf(name) + 1;
    if (number === 0) throw new Error(`there is no lesson ${lesson}; try ${names.join(", ")}`);
    await saveStep(name, number, onlyStep ?? 1);
    if (onlyStep) continue;
    // The last link leads to the challenge.
    const steps = (await page.locator(".steps a").count()) - 1;
    for (let step = 2; step <= steps; step++) await saveStep(name, number, step);
  }
}
await browser.close();
server.stop();
