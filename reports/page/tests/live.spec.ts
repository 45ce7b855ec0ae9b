import { expect, type Page } from "@playwright/test";

import { rehearsal } from "../scripts/programs.mjs";
import { encodeLink, linkTo } from "../src/shared/link";
import { button, DEVICES, downloaded, expectToFit, testOf } from "./served";

const test = testOf("ui", "--kafka-version", "2.5-zookeeper");

const LEADER = /^kafka-\d: .*leads orders-0/;
const FOLLOWER = /^kafka-\d: follower/;

/** Advances the cursor by `tens` times ten seconds. */
async function wait(page: Page, tens: number): Promise<void> {
  for (let done = 0; done < tens; done++) await page.keyboard.press(">");
}

for (const [device, press] of Object.entries(DEVICES)) {
  test(`kill the leader, wait, go back, kill a follower, compare, save: ${device}`, async ({
    page,
  }) => {
    const status = page.getByRole("heading", { level: 1 });
    const kill = async (role: RegExp) => {
      const node = button(page, role).first();
      const name = await node.locator(".title").textContent();
      await press(node);
      await press(button(page, "Kill"));
      await expect(button(page, `${name}: down`)).toBeVisible();
      return name;
    };
    const later = () => (device === "mouse" ? press(button(page, "+10 s")) : wait(page, 1));
    await later();
    await expect(status).toHaveText("No client has an outage.");
    const leader = await kill(LEADER);
    await later();
    await expect(status).toHaveText("Outage: consume(c1) and produce(p1).");
    // Later events are already computed, but hidden.
    await expect(page.locator(".events")).not.toContainText("expires the session");
    await later();
    await later();
    await expect(page.locator(".events")).toContainText("expires the session");
    await expect(status).toHaveText("No client has an outage.");

    await press(button(page, "Go back"));
    const follower = await kill(FOLLOWER);
    await press(button(page, "Compare"));
    await expect(status).toHaveText("The runs are the same until 10.000 s.");
    const differences = [leader, follower].map((name) => `10.000 s: kill ${name}`);
    await expect(page.locator(".first-difference")).toHaveText(differences);
    await expect(page.locator(".node.is-down .title")).toHaveText([leader!, follower!]);

    await press(button(page, "Share"));
    const file = await downloaded(page, () => press(button(page, "Download the scenario")));
    const run = JSON.parse(rehearsal(["run", file, "--json"]));
    expect(run.steps).toMatchObject([{ action: `kill ${follower}` }]);
    await expect(page.getByRole("dialog")).toContainText(`fingerprint ${run.fingerprint}.`);
  });
}

test("the playground is one window, and its tabs hide the future", async ({ page }) => {
  await page.setViewportSize({ width: 1440, height: 900 });
  await wait(page, 1);
  await button(page, "Metrics").click();
  for (const panel of [".timeline", ".picture", ".controls", ".plot .future", ".cursor-bar"]) {
    await expect(page.locator(panel).first()).toBeInViewport({ ratio: 0.99 });
  }
  await button(page, LEADER).click();
  await button(page, "Kill").click();
  await expect(page.locator(".history li")).toHaveCount(1);
  await button(page, "Requests").click();
  await page.getByLabel("only errors").check();
  const refused = page.locator(".requests").getByText("connection refused");
  await expect(refused).toHaveCount(0);
  await page.getByRole("heading", { level: 1 }).focus();
  await wait(page, 1);
  await expect(refused.first()).toBeVisible();
});

test("a link blocked in one direction stays blocked after a reload", async ({ page }) => {
  await wait(page, 1);
  await button(page, /^kafka-1:/).click();
  await button(page, "Block the link from kafka-1 to kafka-2").locator("circle").click();
  await expect(button(page, "Heal the link between kafka-1 and kafka-2")).toBeVisible();
  await wait(page, 1);
  await page.waitForURL((url) => url.hash.includes("t=20.000001"));
  await page.reload();
  await expect(page.locator(".link.cut")).toHaveCount(1);
  await button(page, /^kafka-2:/).click();
  await expect(button(page, "Block the link from kafka-2 to kafka-1")).toBeVisible();
});

test("each fault offers an action that reverts it", async ({ page }) => {
  await wait(page, 1);
  const actions = [
    "Pause",
    "Resume",
    "Fill the disk",
    "Free disk space",
    "Isolate",
    "Reconnect",
    "Power off",
    "Start",
    "Fill the disk",
  ];
  for (const [done, action] of actions.entries()) {
    await button(page, /^zk-1:/).click();
    await button(page, action).click();
    await expect(page.locator(".history li")).toHaveCount(done + 1);
  }
});

test("a record is produced and consumed manually @smoke", async ({ page }) => {
  await wait(page, 1);
  await button(page, "Produce").click();
  await expect(button(page, "you-1: 0 acknowledged")).toBeVisible();
  await button(page, "Consume").click();
  await expect(button(page, "you-2: 0 read")).toBeVisible();
  await wait(page, 1);
  await expect(button(page, /^you-1: 1 acknowledged/)).toBeVisible();
  await expect(button(page, /^you-2: \d\d+ read/)).toBeVisible();
});

test("playback stops at the end, and the run can be extended", async ({ page }) => {
  await page.getByLabel("Speed").selectOption("100×");
  await button(page, "Play").click();
  await button(page, "Run for another minute").click();
  await expect(page.locator("output")).toHaveText("180.000 s");
});

test("cancelling a run also stops it on the server", async ({ page }) => {
  const scenario = `name = "endless"
    duration = "20h"
    cluster.zookeeper = 3
    clients = [{ id = "a", write = { path = "/a", every = "1ms" } }]`;
  const run = { subject: { scenario }, fork: { extra_minutes: 0, actions: [] }, traffic_from: 0 };
  const address = (name: string) => new URL(name, page.url()).href;
  const headers = { "Request-Id": "endless" };
  const answer = page.request.post(address("ask"), { data: { run }, headers, timeout: 0 });
  await page.request.post(address("cancel"), { headers });
  expect((await answer).status()).toBe(409);
});

test("leaving a loading run does not cancel the request of another tab", async ({ page }) => {
  const scenarioOf = (duration: string) => `name = "long"
    duration = "${duration}"
    cluster.zookeeper = 3
    clients = [{ id = "a", write = { path = "/a", every = "10ms" } }]`;
  const load = async (tab: Page, duration: string) => {
    const link = await encodeLink(linkTo({ scenario: scenarioOf(duration) }));
    const sent = tab.waitForRequest((request) => !!request.postData()?.includes(duration));
    await tab.goto(new URL(link, page.url()).href);
    await sent;
  };
  const other = await page.context().newPage();
  await load(other, "20h");
  await load(page, "200s");
  await other.evaluate(() => (location.hash = "#library"));
  await expect(page.locator(".about")).toContainText("long");
});

test("an unreachable server is reported", async ({ page }) => {
  await page.route("**/ask", (route) => route.abort());
  await button(page, "Produce").click();
  await expect(page.getByRole("alert")).toContainText("rehearsal is not responding");
});

test("the live page fits a 320-pixel screen", async ({ page }) => {
  await page.setViewportSize({ width: 320, height: 640 });
  await wait(page, 2);
  await page.keyboard.press("<");
  await button(page, LEADER).click();
  await expectToFit(page);
  await button(page, "Kill").click();
  await button(page, "Compare").click();
  await expectToFit(page);
});

test("the playground does not overwrite the address of a pending navigation", async ({ page }) => {
  await expect(page).toHaveURL(/of=/);
  // Unlike an assignment to `location.hash`, this never fires the event that ends the page.
  await page.evaluate(() => history.pushState(null, "", "#library"));
  await button(page, "Next message").click();
  await page.waitForTimeout(2000);
  await expect(page).toHaveURL(/#library$/);
});
