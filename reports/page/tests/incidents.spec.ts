// The page shows the outages, losses, verdict and causes that the run established.

import { writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { expect, test as base, type Page } from "@playwright/test";

import { rehearsal } from "../scripts/programs.mjs";
import type { Fork } from "../src/shared/backend";
import { button, testOf } from "./served";
import { library, lostRecords, openSession } from "./sessions";

const test = testOf("ui");
const status = (page: Page) => page.getByRole("heading", { level: 1 });
const laneNames = (page: Page) => page.locator(".timeline .name").allTextContents();

/** Runs a scenario, given by name or as text, and opens its report. */
async function openReport(page: Page, scenario: string, exit = 0, hash = "") {
  const [file, html] = ["run.toml", "run.html"].map((name) => base.info().outputPath(name));
  if (scenario.includes("\n")) writeFileSync(file!, scenario);
  rehearsal(["run", scenario.includes("\n") ? file : scenario, "--html", html], exit);
  await page.goto(pathToFileURL(html!).href + hash);
  await expect(page.locator(".timeline .lanes")).toBeVisible();
}

test("the status names ZooKeeper clients without a session @both @smoke", async ({ page }) => {
  const actions: Fork["actions"] = [
    [10e6, { node: ["isolate", "lock1"] }],
    [10e6 + 1, { node: ["isolate", "t1"] }],
  ];
  await openSession(page, library("lose-two-of-three-zookeepers"), actions, 100);
  await expect(status(page)).toContainText(/Outage: .*\(lock1\).*\(t1\)/);
});

test("the status says that two clients hold a lock @both", async ({ page }) => {
  await openSession(page, library("lock-holder-ignores-lost-connection"), [], 30);
  await expect(status(page)).toContainText("Two clients hold the same lock.");
});

test("a known issue is no violation, and the verdict is shown @both", async ({ page }) => {
  await openSession(page, library("migration-finalized-by-accident"), [], 9999);
  await expect(status(page)).toContainText("The known issue");
  await expect(page.locator(".status .run-verdict")).toContainText("PASS");
});

test("only the records lost so far are counted, next to the outage @both", async ({ page }) => {
  await openSession(page, library("leader-partitioned-from-zookeeper"), [], 40);
  // The old leader has acknowledged 20 records per second since 34 s.
  expect(await lostRecords(page)).toBeGreaterThan(100);
  expect(await lostRecords(page)).toBeLessThan(130);
  await expect(status(page)).toHaveText(/were lost\. Outage: consume\(c1\) and produce\(p1\)/);
  await expect(page.locator(".timeline")).not.toContainText("761");
});

test("the lane of a loss appears only with the loss @both", async ({ page }) => {
  await openSession(page, library("leader-partitioned-from-zookeeper"), [], 30);
  await expect(page.locator(".timeline")).not.toContainText(/Lost records|Incidents/);
  await button(page, "+10 s").click();
  await expect(page.locator(".timeline")).toContainText(/Lost records.*Incidents/);
});

test("a short bar names its leader, not its epoch @both", async ({ page }) => {
  // By now, the bar of kafka-3 and epoch 2 has room for the name or only for its number.
  await openSession(page, library("leader-partitioned-from-zookeeper"), [], 50);
  await expect(page.locator(".lanes .led-text").last()).toHaveText(/^(kafka-)?3$/);
});

test("a click on what waits shows why, in both languages @both @smoke", async ({ page }) => {
  const scenario = library("lose-two-of-three-zookeepers-then-a-leader-broker");
  await openSession(page, scenario, [], 45);
  const why = page.locator(".stuck");
  await button(page, "no ZooKeeper leader: why?").click();
  await expect(why).toContainText("At 45.0 s, ZooKeeper was down to 1 of 3 voters");
  await button(page, "orders-0 offline: why?").click();
  await expect(why).toContainText(/no other broker led orders-0.*because.*1 of 3 voters/);
  await button(page, /^p1: /).click();
  await expect(why).toContainText(/outage of p1.*no other broker led orders-0/);
  await button(page, "한국어").click();
  await expect(why).toContainText("원인: 주키퍼의 투표자가 3대 중 1대만 남았음");
  await expect(why).not.toContainText(/ (was|were|had) /);
});

testOf("learn")("a lesson says why a client waits @both", async ({ page }) => {
  await page.goto(new URL("#embed/zookeeper-and-then-a-broker/2", page.url()).href);
  await page.reload();
  await page.locator(".node.clients[role=button]").first().click();
  await expect(page.locator(".stuck li").last()).toContainText("because");
});

const FOUR_LOSSES = `name = "four-losses"
duration = "70s"
clients = [{ id = "p1", produce = { topic = "orders", rate = "30/s", acks = 1 } }]
timeline.steps = [
  { at = "15s", do = "partition", from = "kafka-1", to = "kafka-2, kafka-3" },
  { at = "20s", do = "kill", nodes = "kafka-1" },
  { at = "21s", do = "heal" },
  { at = "45s", do = "start", nodes = "kafka-1" },
]
expect.no-data-loss = true
[cluster]
controllers = 3
brokers = 3
topics = [{ name = "orders", partitions = 12, replication-factor = 3, min-insync-replicas = 2 }]`;

base("a report opens at the loss, and lists each partition's @smoke", async ({ page }) => {
  await openReport(page, FOUR_LOSSES, 1);
  const rows = await page.locator("#losses tbody tr").all();
  expect(rows).toHaveLength(4);
  let total = 0;
  for (const row of rows) {
    const [partition, offsets, records, producer, acknowledged, lost] = await row
      .locator("td")
      .allTextContents();
    const [first, last] = offsets!.split(" to ").map(Number);
    expect(Number(records)).toBe(last! - first! + 1);
    expect(producer).toBe("p1");
    expect(acknowledged).toMatch(/^1[4-9]\.\d+ s to 1\d\.\d+ s$/);
    expect(parseFloat(lost!)).toBeGreaterThan(20);
    expect((await laneNames(page)).slice(0, 6)).toContain(partition);
    total += Number(records);
  }
  await expect(status(page)).toContainText(`${total} records were acknowledged and then lost`);
  expect(await lostRecords(page)).toBeGreaterThan(0);
});

for (const [scenario, time] of [
  ["leader-partitioned-from-zookeeper", "34.2"],
  ["leader-paused-past-session-timeout", "9999"],
] as const) {
  base(`the cluster and the replicas agree on the loss: ${scenario}`, async ({ page }) => {
    await openReport(page, scenario, 0, `#t=${time}`);
    await button(page, "Replicas").click();
    const caption = page.locator(".log-table caption b").first();
    await expect(caption).toHaveText(`✕ ${await lostRecords(page)} lost`);
  });
}

base("records that came back are no longer marked as lost", async ({ page }) => {
  await openReport(page, "alternating-unclean-leaders", 0, "#t=9999");
  const [, back] = /\((\d+) came back\)/.exec(await status(page).innerText())!;
  await button(page, "Replicas").click();
  await expect(page.locator(".log-table caption").first()).toContainText(`${back} came back`);
  await expect(page.locator(".log-table .log-entry.is-lost.is-committed")).toHaveCount(0);
});

base("a loss without a summary of its offsets is in the table", async ({ page }) => {
  await openReport(page, "all-brokers-lose-power");
  await expect(page.locator("#losses tbody td").nth(1)).toHaveText(/^\d+ to \d+$/);
});

/** `audit` loses its second replica for long, while `orders` only changes its leaders. */
const MANY_PARTITIONS = `name = "many"
duration = "60s"
clients = [
  ${[0, 1, 2, 3, 4].map((n) => `{ id = "a${n}", produce = { topic = "audit", rate = "2/s" } }`)},
  ${[0, 1, 2, 3, 4].map((n) => `{ id = "q${n}", produce = { topic = "quiet", rate = "2/s" } }`)},
]
timeline.steps = [{ at = "10s", do = "kill", nodes = "kafka-1", for = "35s" }]
expect.outage = [{ operation = "produce(*)", may-begin = "0s..end" }]
[cluster]
controllers = 1
brokers = 3
topics = [
  { name = "orders", replicas = [${Array(20).fill("[1, 2, 3]")}] },
  { name = "audit", replicas = [[2, 1]], min-insync-replicas = 2 },
  { name = "quiet", replicas = [[2, 3]] },
]`;

base("lanes are ranked by harm, and a selected partition has one", async ({ page }) => {
  await openReport(page, MANY_PARTITIONS);
  const names = await laneNames(page);
  expect(names).toEqual(expect.arrayContaining(["5 recovered", "5 without outage"]));
  expect(names.find((name) => /^(orders|audit)-/.test(name))).toBe("audit-0");
  await page.getByLabel("Filter by partition").selectOption("orders-19");
  await expect.poll(() => laneNames(page)).toContain("orders-19");
});

const PAUSED_COORDINATOR = `name = "commits"
duration = "50s"
clients = [
  { id = "p1", produce = { topic = "orders", rate = "5/s" } },
  { id = "c1", consume = { topic = "orders", group-id = "billing" } },
]
timeline.steps = [{ at = "15s", do = "pause", nodes = "coordinator(billing)", for = "15s" }]
expect.outage = [{ operation = "commit(*)", may-begin = "0s..end" }]
[cluster]
zookeeper = 1
brokers = 4
topics = [{ name = "orders", replicas = [[4]] }]`;

base("a commit outage has a lane and a row", async ({ page }) => {
  await openReport(page, PAUSED_COORDINATOR);
  expect((await laneNames(page)).join()).toContain("commit(");
  await expect(page.locator("#clients tr", { hasText: "commit(" }).first()).toContainText(
    "unavailable for",
  );
});
