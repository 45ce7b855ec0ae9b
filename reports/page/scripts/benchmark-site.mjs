// Measures how soon the first lesson moves on the static site, and what a frame of the picture of 12
// nodes costs: `npm run site && npm run benchmark-site`.

import { deflateSync } from "node:zlib";

import { serveSite, startBrowser } from "./programs.mjs";

const SCENARIO = `name = "twelve"
duration = "60s"
cluster = { controllers = 3, brokers = 9, racks = 3, topics = [
  { name = "orders", partitions = 9, replication-factor = 3 },
] }
clients = [
  { id = "shop", produce = { topic = "orders", rate = "20/s" } },
  { id = "billing", consume = { topic = "orders" } },
]
timeline.steps = [{ at = "12s", do = "isolate", nodes = "zone(a), controller" }]`;

const median = (values) => values.sort((one, other) => one - other)[values.length >> 1];
const { url, stop } = await serveSite();
const browser = await startBrowser();
const viewport = { width: 1440, height: 900 };

const starts = [];
for (let round = 0; round < 5; round++) {
  const page = await browser.newPage({ viewport });
  await page.goto(`${url}#lesson/quorum`);
  const isMoving = () => document.querySelector(".message") && performance.now();
  starts.push(await (await page.waitForFunction(isMoving)).jsonValue());
  await page.close();
}
console.log(`the first lesson moves after ${median(starts).toFixed(0)} ms (median of 5, no cache)`);

const page = await browser.newPage({ viewport });
const run = {
  subject: { scenario: SCENARIO },
  forks: [{ extra_minutes: 0, actions: [] }],
  active: 0,
};
await page.goto(`${url}#run/t=10&of=${deflateSync(JSON.stringify(run)).toString("base64url")}`);
await page.getByRole("button", { name: "Play", exact: true }).click();
const session = await page.context().newCDPSession(page);
// Processor time, so that other programs do not count.
await session.send("Performance.enable", { timeDomain: "threadTicks" });
const workDone = async () => {
  const { metrics } = await session.send("Performance.getMetrics");
  return metrics.find(({ name }) => name === "TaskDuration").value * 1000;
};
const FRAMES = 10;
const work = [];
for (let round = 0; round < 50; round++) {
  const before = await workDone();
  const frames = await page.evaluate(async (count) => {
    for (let frame = 0; frame < count; frame++) await new Promise(requestAnimationFrame);
    return count;
  }, FRAMES);
  work.push(((await workDone()) - before) / frames);
}
console.log(`12 nodes: ${median(work).toFixed(1)} ms of main-thread work per frame (median)`);
await browser.close();
stop();
