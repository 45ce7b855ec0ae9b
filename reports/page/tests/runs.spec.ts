// The playground keeps the user's runs, and exports what it has shown.

import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";

import { answering, follow, inject, openRun, replayExport } from "./playground";
import { button, downloaded, expectToFit, testOf } from "./served";

const test = testOf("ui");

const scenario = `name = "small"
duration = "60s"
cluster.zookeeper = 3
clients = [{ id = "w1", write = { path = "/app", every = "1s" } }]
`;
const subject = { scenario };
/** The runs that pause zk-1 at 11 s, at 12 s, and so on. */
const forksOf = (count: number) =>
  Array.from({ length: count }, (_, index) => ({
    extra_minutes: 0,
    actions: [[(11 + index) * 1e6, { node: ["pause", "zk-1"] }]],
  })) as never;

test("a ninth run replaces one only on request, and runs can be deleted @both @smoke", async ({
  page,
}) => {
  const history = page.locator(".history li");
  await openRun(page, "small", { subject, forks: forksOf(8) });
  expect(await answering(page, false, () => inject(page, "zk-2", "Kill"))).toContain("8 runs");
  await expect(history).toHaveText([/11\.000 s.*Pause/]);

  await answering(page, false, () => button(page, "Delete the run").click());
  await expect(button(page, "Run 8")).toBeVisible();
  await answering(page, true, () => button(page, "Delete the run").click());
  await expect(button(page, "Run 8")).toHaveCount(0);
  await expect(history).toHaveText([/18\.000 s.*Pause/]);
  await inject(page, "zk-2", "Kill");
  await expect(button(page, "Run 8")).toHaveAttribute("aria-pressed", "true");
  await button(page, "Run 1").click();
  await expect(history).toHaveText([/12\.000 s.*Pause/]);

  await answering(page, true, () => inject(page, "zk-3", "Kill"));
  await expect(history).toHaveText([/Kill: zk-3/]);
});

test("holding the previous message does not use up a run @both", async ({ page }) => {
  await openRun(page, "small", { subject });
  for (const name of ["Next", "Next", "Next", "Previous"]) {
    await button(page, `${name} message`).click();
  }
  await page.locator(".messages li button").first().click();
  await expect(page.locator(".history li")).toHaveCount(1);
  await expect(button(page, "Run 2")).toHaveCount(0);
});

test("a reload keeps the last action, the comparison and the filter @both", async ({ page }) => {
  await openRun(page, "small", { subject, forks: forksOf(1) });
  await page.getByLabel("Filter by node").selectOption("zk-2");
  await inject(page, "zk-2", "Kill");
  await button(page, "Compare").click();
  await expect(page).toHaveURL(/compare=0/);
  await page.reload();
  await expect(page.locator(".compare > section")).toHaveCount(2);
  await button(page, "Compare").click();
  await expect(page.getByLabel("Filter by node")).toHaveValue("zk-2");
});

test("the form keeps its choices, and asks before it discards runs @both", async ({ page }) => {
  const choose = async (brokers: string) => {
    await page.getByLabel("Brokers").first().selectOption(brokers);
    await expect(page.locator(".node.brokers")).toHaveCount(Number(brokers));
  };
  await choose("1");
  await choose("3");
  await expect(page.getByLabel("Replication factor")).toHaveValue("3");
  await expect(page.getByLabel("min.insync.replicas").first()).toHaveValue("2");

  await button(page, "Produce").click();
  await expect(page.locator(".history li")).toHaveCount(1);
  await answering(page, false, () => page.getByLabel("Brokers").first().selectOption("2"));
  await expect(page.getByLabel("Brokers").first()).toHaveValue("3");
  await answering(page, true, () => choose("2"));
  await page.getByRole("link", { name: "Back to your runs of playground" }).click();
  await expect(page.locator(".history li")).toHaveCount(1);
});

testOf(
  "ui",
  "--seed",
  "42",
)("the seed can be given and changed", async ({ page }) => {
  const seed = page.getByLabel("Seed");
  await expect(page.locator(".cluster-form")).toBeVisible();
  await expect(seed).toHaveValue("42");
  await seed.fill("x");
  await seed.press("Enter");
  await expect(page.getByRole("alert")).toContainText("invalid seed");
  await expect(seed).toHaveValue("42");

  await button(page, "Produce").click();
  await expect(page.locator(".history li")).toHaveCount(1);
  await seed.fill("7");
  await answering(page, true, () => seed.press("Enter"));
  await expect(page).toHaveURL(/seed=7&/);
  expect(await replayExport(page)).toMatchObject({ seed: 7, clients: { length: 3 } });
});

test("a link with an edited seed does not blame the version @both", async ({ page }) => {
  await openRun(page, "small", { subject });
  await page.waitForURL(/seed=1&/);
  await follow(page, new URL(page.url()).hash.replace("seed=1&", "seed=2&"));
  await expect(page.locator(".site > pre")).toContainText("the link was edited");
});

test("the selected node is forgotten with its scenario @both", async ({ page }) => {
  await page.locator(".node.brokers").first().click();
  await openRun(page, "small", { subject });
  await expect(page.getByText("Click a node to inject a fault")).toBeVisible();
});

test("the library says when a search finds nothing @both", async ({ page }) => {
  await follow(page, "#library");
  await page.getByRole("searchbox").fill("xyzzy");
  await expect(page.getByText("No scenario matches.")).toBeVisible();
});

test("an unknown scenario is not called a damaged link @both", async ({ page }) => {
  await follow(page, "#run/library=xyzzy");
  await expect(page.getByRole("alert")).toHaveText("The library has no scenario named “xyzzy”.");
});

test("steps that an action makes pointless are labelled, and the export passes @both @smoke", async ({
  page,
}) => {
  const steps = `timeline.steps = [
    { at = "5s", do = "stop", nodes = "zk-3" },
    { at = "15s", do = "start", nodes = "zk-3" },
  ]`;
  await openRun(page, "small", { subject: { scenario: scenario + steps } });
  await inject(page, "zk-3", "Start");
  await expect(page.locator(".history li")).toHaveCount(1);
  await button(page, "+10 s").click();
  await expect.soft(page.locator(".events")).toContainText("start zk-3 (no effect)");
  expect(await replayExport(page)).toMatchObject({ verdict: "pass" });
});

test("a step that was pointless before the first action is not excused @both", async ({ page }) => {
  const steps = 'timeline.steps = [{ at = "5s", do = "start", nodes = "zk-3" }]';
  await openRun(page, "small", { subject: { scenario: scenario + steps }, forks: forksOf(1) });
  expect(await replayExport(page)).toMatchObject({ verdict: "inconclusive" });
  await expect(page.getByRole("dialog")).toContainText(/inconclusive/i);
});

test("the exported Rust test asserts the results @both", async ({ page }) => {
  await openRun(page, "small", { subject, forks: forksOf(1) });
  await inject(page, "zk-1", "Kill");
  await expect(button(page, /^zk-1: down/)).toBeVisible();
  await inject(page, "zk-2", "Kill");
  await expect(page.locator(".history li")).toHaveCount(2);
  const run = await replayExport(page);
  const file = await downloaded(page, () => button(page, "Download a Rust test").click());
  const text = readFileSync(file, "utf8");
  expect(text).toMatch(/\("write\(w1\)", \d+, None\)/);
  expect(text).toContain(`assert_eq!(run.fingerprint, "${run.fingerprint}"`);
});

test("the controls, the dialog and the library fit three screens @both", async ({ page }) => {
  const screens = [
    { width: 1366, height: 650 },
    { width: 1024, height: 768 },
    { width: 390, height: 844 },
  ];
  await openRun(page, "small", { subject, forks: forksOf(8) });
  for (const screen of screens) {
    await page.setViewportSize(screen);
    await expectToFit(page);
    await button(page, "Share").click();
    const dialog = page.getByRole("dialog");
    await expect(dialog).toBeInViewport({ ratio: 1 });
    expect((await dialog.boundingBox())!.width).toBeGreaterThan(screen.width / 2);
    await expect(button(page, "Download a Rust test")).toBeInViewport();
    expect(await dialog.evaluate((it) => it.scrollWidth - it.clientWidth)).toBe(0);
    await button(page, "Close").click();
  }
  await follow(page, "#library");
  await expect(page.locator(".library")).toBeVisible();
  for (const screen of screens) {
    await page.setViewportSize(screen);
    await expectToFit(page);
  }
});
