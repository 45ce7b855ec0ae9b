// Challenges judge their goal, and keep the learner's moves. `cli/learn.rs` grades the wrong
// solutions of every challenge.

import { expect, type Page } from "@playwright/test";

import { go } from "./course";
import { button, testOf } from "./served";

const test = testOf("learn");

const movesOf = (page: Page) => page.locator(".history li");

async function inject(page: Page, fault: string, servers: number[]): Promise<void> {
  await page.locator(".challenge").waitFor();
  for (const server of servers) {
    const count = await movesOf(page).count();
    await button(page, new RegExp(`^zk-${server}:`)).press("Enter");
    await button(page, fault).click();
    await expect(movesOf(page)).toHaveCount(count + 1);
  }
}

async function expectResult(page: Page, result: string): Promise<void> {
  await button(page, "Run to the end and check").click();
  await expect(page.locator(".challenge").getByRole("status")).toContainText(result);
}

test("waiting longer does not solve a challenge @both @smoke", async ({ page }) => {
  await go(page, "#lesson/the-leader-dies/end");
  await page.locator(".challenge select").selectOption("30 seconds");
  await expect(page.locator(".busy")).toHaveCount(0);
  await expectResult(page, "Not yet");
  await button(page, "Run for another minute").click();
  await expect(page.locator(".challenge").getByRole("status")).toBeEmpty();
  await expectResult(page, "Not yet");
  await expect(page.locator(".challenge")).toContainText("Goals, at 50 s");
});

test("breaking everything does not solve a challenge @both", async ({ page }) => {
  await go(page, "#lesson/quorum/end");
  await inject(page, "Isolate", [1, 2, 3, 4, 5]);
  await expectResult(page, "Not yet");
  await expect(page.locator(".goals li:has(.wrong)")).toHaveText(/Every move is necessary/);
});

test("moves and choices survive a reload and a new start @both", async ({ page }) => {
  await go(page, "#lesson/quorum/end");
  await inject(page, "Kill", [1, 2]);
  await page.reload();
  await expect(movesOf(page)).toHaveCount(2);
  await button(page, "Start again").click();
  await expect(movesOf(page)).toHaveCount(0);
  await button(page, "Previous attempt").click();
  await expect(movesOf(page)).toHaveCount(2);

  await go(page, "#lesson/are-five-faster/end");
  await page.locator(".challenge select").selectOption("5");
  await expect(page.locator(".node.servers")).toHaveCount(5);
  await page.reload();
  await expect(page.locator(".challenge select")).toHaveValue("5");
  await expectResult(page, "Solved!");
});
