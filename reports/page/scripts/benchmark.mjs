// Measures how fast a report opens and follows the cursor, with its events repeated up to a number:
// `npm run benchmark -- REPORT.html [EVENTS] [TAB]`.

import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

import { startBrowser } from "./programs.mjs";

const MOVES = 100;
const [report, wanted = "100000", tab = "Logs"] = process.argv.slice(2);
const file = join(tmpdir(), `rehearsal-benchmark-${process.pid}.html`);
writeFileSync(file, withEvents(readFileSync(report, "utf8"), Number(wanted)));

const browser = await startBrowser();
const openings = [];
let page;
for (let round = 0; round < 5; round++) {
  page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  await page.goto(pathToFileURL(file).href);
  const wall = await page.evaluate(
    () =>
      new Promise((done) => requestAnimationFrame(() => setTimeout(() => done(performance.now())))),
  );
  const { metrics } = await session.send("Performance.getMetrics");
  const work = metrics.find(({ name }) => name === "TaskDuration").value * 1000;
  openings.push({ wall, work });
}

await page.getByRole("button", { name: tab, exact: true }).click();
const categories = ["blink.user_timing", "disabled-by-default-devtools.timeline"];
await browser.startTracing(page, { categories });
const { x, y, width } = await page.locator(".timeline svg").boundingBox();
await page.mouse.move(x + width * 0.3, y + 60);
await page.mouse.down();
for (let move = 0; move < MOVES; move++) {
  await page.evaluate(() => performance.mark("move"));
  await page.mouse.move(x + width * (0.3 + (0.65 * move) / MOVES), y + 60);
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
}
await page.evaluate(() => performance.mark("move"));
const trace = JSON.parse((await browser.stopTracing()).toString());
await browser.close();

const marks = trace.traceEvents.filter(
  ({ name, cat }) => name === "move" && cat.includes("user_timing"),
);
const thread = marks[0];
const tasks = trace.traceEvents.filter(
  ({ name, ph, pid, tid }) =>
    name === "RunTask" && ph === "X" && pid === thread.pid && tid === thread.tid,
);
const work = marks.slice(1).map(({ ts }, index) => {
  const within = tasks.filter((task) => task.ts >= marks[index].ts && task.ts < ts);
  // Processor time, so that other programs do not count.
  return within.reduce((sum, { dur, tdur }) => sum + (tdur ?? dur), 0) / 1000;
});
const median = (values) => values.sort((one, other) => one - other)[values.length >> 1];
console.log(`${wanted} events, ${(statSync(file).size / 1e6).toFixed(2)} MB`);
const wall = median(openings.map((one) => one.wall)).toFixed(0);
const opening = median(openings.map((one) => one.work)).toFixed(0);
console.log(`opens in ${wall} ms, of which ${opening} ms are main-thread work (medians of 5)`);
console.log(`main-thread work per cursor move: ${median(work).toFixed(1)} ms (median of ${MOVES})`);
rmSync(file);

/** The report with its events repeated, a little later each time. */
function withEvents(html, count) {
  const start = html.indexOf('id="data">') + 'id="data">'.length;
  const end = html.indexOf("</script>", start);
  const data = JSON.parse(html.slice(start, end));
  const { events, end: last } = data.recording;
  const length = events.at.length;
  const rounds = Math.ceil(count / length);
  const times = [];
  events.at.reduce((time, gap) => (times.push(time + gap), time + gap), 0);
  const all = {
    ...events,
    at: [],
    kinds: "",
    who: [],
    texts: [],
    rule: [],
    causes: [],
    partition: [],
    logger: [],
  };
  // The events of one moment follow each other, so that the order of time is kept.
  let before = 0;
  for (let event = 0; event < length; event++) {
    for (let round = 0; round < rounds && all.at.length < count; round++) {
      const next = times[event + 1] ?? last;
      const time = Math.floor(times[event] + ((next - times[event]) * round) / rounds);
      all.at.push(time - before);
      before = time;
      all.kinds += events.kinds[event];
      all.who.push(events.who[event]);
      all.texts.push([events.texts[event], ` (${round})`]);
      all.rule.push(events.rule[event]);
      all.partition.push(events.partition[event]);
      all.logger.push(events.logger[event]);
      all.causes.push(events.causes[event].map((distance) => distance * rounds));
    }
  }
  data.recording.events = all;
  return html.slice(0, start) + JSON.stringify(data).replaceAll("<", "\\u003c") + html.slice(end);
}
