// Solves the puzzles as a learner would, by following their last hint.

import { readdirSync, readFileSync } from "node:fs";

import AxeBuilder from "@axe-core/playwright";
import { expect, type Locator, type Page } from "@playwright/test";

import { button, DEVICES, downloaded, expectToFit, testOf } from "./served";

const DIRECTORY = `${import.meta.dirname}/../../../scenarios/puzzles`;
const NAMES = readdirSync(DIRECTORY).flatMap((file) => /^\d+-(.+)\.puzzle/.exec(file)?.[1] ?? []);
const test = testOf("learn", DIRECTORY);

type Press = (target: Locator) => Promise<void>;

const movesOf = (page: Page) => page.locator(".puzzle-task > ol > li");
const statusOf = (page: Page) => page.locator(".puzzle-task").getByRole("status");
const timeOf = async (page: Page) => parseFloat(await page.locator("output").innerText());
const visit = (page: Page, hash: string) => page.goto(new URL(hash, page.url()).href);

/** Makes a move such as "Kill: zk-1" or "Hold the messages from zk-1 to zk-2". */
async function makeMove(page: Page, press: Press, move: string) {
  const count = await movesOf(page).count();
  const [label, target] = move.split(": ");
  const node = target ?? /^Hold .* from (\S+)/.exec(move)?.[1];
  if (node) await press(button(page, new RegExp(`^${node}`)));
  await press(button(page, label!));
  await expect(movesOf(page)).toHaveCount(count + 1);
}

async function solve(page: Page, press: Press) {
  for (const hint of ["Hint 1", "Hint 2", "Solution"]) await press(button(page, hint));
  for (const row of await page.locator(".puzzle-hints li").all()) {
    const time = parseFloat(await row.locator("time").innerText());
    while ((await timeOf(page)) < time) await press(button(page, "+1 s"));
    await makeMove(page, press, await row.locator("span").innerText());
  }
  await press(button(page, "Check"));
  await expect(statusOf(page)).toContainText("Solved!");
  await expect(page.getByText("Invariant violated at")).toBeVisible();
  await expect(page.getByText("Injected bug:")).toBeVisible();

  await press(button(page, "Correct server"));
  await expect(page.getByText("Same moves, no violation")).toBeVisible();
  await expect(page.getByText("No other invariant was violated either.")).toBeVisible();
  await expect(page.getByText("Injected bug:")).toHaveCount(0);
}

for (const name of NAMES) {
  test(`${name} is solved by keyboard, and the correct server is unharmed`, async ({ page }) => {
    await visit(page, `#puzzle/${name}`);
    await solve(page, DEVICES.keyboard);
  });
}

test("a solution is a link, which counts only for its author @smoke", async ({ page }) => {
  await visit(page, "#puzzle/stale-read");
  await makeMove(page, DEVICES.mouse, "Kill: zk-2");
  await button(page, "Check").click();
  await expect(statusOf(page)).toContainText("Not yet");
  expect(await timeOf(page)).toBe(6);
  await button(page, "Undo").click();
  await expect(movesOf(page)).toHaveCount(0);

  await solve(page, DEVICES.mouse);
  const link = await page.getByRole("textbox", { name: "Link", exact: true }).inputValue();
  await visit(page, "#lessons");
  const answers = await downloaded(page, () => button(page, "Export my answers").click());
  expect(readFileSync(answers, "utf8")).toContain('"stale-read","puzzle"');

  await page.evaluate(() => localStorage.clear());
  await page.reload();
  await page.goto(link);
  await expect(statusOf(page)).toContainText("Solved!");
  await visit(page, "#puzzles");
  await expect(page.getByText("0 of 8 completed")).toBeVisible();
});

const builtIn = testOf("learn");

builtIn(
  "moves survive an earlier move, a reload and a new start @both @smoke",
  async ({ page }) => {
    const moves = movesOf(page).locator("span");
    await visit(page, "#puzzle/stale-read");
    await button(page, "+5 s").click();
    await makeMove(page, DEVICES.mouse, "Kill: zk-2");
    await button(page, "−1 s").click();
    await makeMove(page, DEVICES.keyboard, "Pause: zk-1");
    const both = ["Pause: zk-1", "Kill: zk-2"];
    await expect(moves).toHaveText(both);
    await page.reload();
    await expect(moves).toHaveText(both);

    await button(page, "Start again").click();
    await expect(moves).toHaveCount(0);
    await button(page, "Undo").click();
    await expect(moves).toHaveText(both);
    await button(page, "Remove this move: Kill: zk-2").click();
    await expect(moves).toHaveText(["Pause: zk-1"]);
    await button(page, "Undo").click();
    await expect(moves).toHaveText(both);
    await button(page, "Undo").click();
    await expect(moves).toHaveText(["Kill: zk-2"]);

    await visit(page, "#puzzle/stale-read/6:hold:zk-3:zk-1");
    await expect(statusOf(page)).toContainText("Solved!");
    await visit(page, "#puzzle/stale-read");
    await expect(moves).toHaveText(["Kill: zk-2"]);
  },
);

builtIn(
  "the correct server's reader waits instead of reading an old value @both",
  async ({ page }) => {
    await visit(page, "#puzzle/stale-read/6:hold:zk-3:zk-1");
    await expect(statusOf(page)).toContainText("Solved!");
    const reader = page.locator(".node.clients", { hasText: "reader" });
    await expect(reader).not.toContainText("waiting");
    await button(page, "Correct server").click();
    await expect(reader).toContainText("waiting");
  },
);

builtIn("a solved puzzle uses no numbers that its picture lacks @both", async ({ page }) => {
  for (const link of [
    "stored-twice/7:hold:kafka-1:shop,14:release:kafka-1:shop",
    "two-leaders/3:hold:controller-3:controller-1,3:release:controller-1:controller-3," +
      "4:kill:controller-3,5:start:controller-3,6:release:controller-2:controller-3," +
      "9:release:controller-3:controller-1",
  ]) {
    await visit(page, "#puzzles");
    await visit(page, `#puzzle/${link}`);
    await expect(statusOf(page)).toContainText("Solved!");
    await expect(page.locator("figcaption")).not.toContainText(/batch \d|node \d/);
  }
});

test("a damaged link opens the puzzle without moves", async ({ page }) => {
  for (const moves of ["6:wipe:zk-1", "6:kill:zk-9", "<b>"]) {
    await visit(page, `#puzzle/stale-read/${moves}`);
    await expect(page).toHaveURL(/stale-read$/);
    await expect(page.getByRole("alert")).toContainText("link");
    await expect(page.getByText("None so far.")).toBeVisible();
  }
});

test("a solved puzzle is accessible on a phone", async ({ page }) => {
  await page.setViewportSize({ width: 390, height: 844 });
  await visit(page, "#puzzle/stale-read/6:hold:zk-3:zk-1");
  await expect(statusOf(page)).toContainText("Solved!");
  await expectToFit(page);
  expect((await new AxeBuilder({ page }).analyze()).violations).toEqual([]);
});

test("a failed request after a reload does not erase the moves @smoke", async ({ page }) => {
  await visit(page, "#puzzle/stale-read");
  await makeMove(page, DEVICES.mouse, "Kill: zk-1");
  await page.route("**/ask", (route) => route.abort(), { times: 1 });
  await page.reload();
  await expect(page.getByRole("alert")).toBeVisible();
  await page.reload();
  await expect(movesOf(page)).toHaveCount(1);
});
