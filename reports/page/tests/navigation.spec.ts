// Finding things in a report or the playground, and keeping the view across a reload.

import { expect, test as plain, type Page } from "@playwright/test";

import { pageOf } from "./own-pages";
import { button, testOf } from "./served";

const test = testOf("ui");

plain("the search covers all events, and a truncation is a key event @smoke", async ({ page }) => {
  await page.goto(pageOf("loss"));
  await button(page, "Logs").click();
  const truncation = page.locator(".event", { hasText: "truncates orders-0" });
  await page.getByRole("searchbox").fill("truncat");
  await expect(truncation).toBeVisible();
  await truncation.locator(".line").click();
  await page.getByRole("searchbox").fill("");
  await expect(truncation).toBeVisible();
  // No key event mentions this.
  await page.getByRole("searchbox").fill("registers");
  await expect(page.locator(".event").first()).toBeVisible();
});

plain("refused connections are listed at the incident that caused them", async ({ page }) => {
  await page.goto(`${pageOf("quorum-loss")}#t=16`);
  await button(page, "Requests").click();
  await page.getByLabel("Filter by node").selectOption("zk-1");
  await page.getByRole("searchbox").fill("closed the connection");
  const rows = page.locator(".requests .event");
  await expect(rows.filter({ hasText: /^1[56]\.\d+ s/ }).first()).toBeVisible();
  await expect(rows.filter({ hasText: /^0\.\d+ s.* \d\d\.\d+ s/ })).toHaveCount(0);
});

plain("“Watch it happen” starts before the quorum is lost", async ({ page }) => {
  await page.clock.install();
  await page.goto(pageOf("quorum-loss"));
  await page.clock.pauseAt(Date.now() + 3_600_000);
  await button(page, "Watch it happen").click();
  await expect(page.locator(".cursor-bar output")).toHaveText(/^14\./);
});

plain("a link to a time may end with punctuation, or be damaged", async ({ page }) => {
  await page.goto(`${pageOf("outage")}#t=25.5.`);
  await expect(page.locator(".cursor-bar output")).toHaveText("25.500 s");
  await page.goto("about:blank");
  await page.goto(`${pageOf("outage")}#t=.`);
  await expect(page.locator(".cursor-bar output")).toHaveText(/^\d+\.\d+ s$/);
});

async function expectReloadToKeepTheView(page: Page): Promise<void> {
  await button(page, "Logs").click();
  await page.getByRole("searchbox").fill("leader");
  await button(page, "Requests").click();
  await page.getByRole("searchbox").fill("fetch");
  await page.getByLabel("only errors").check();
  await page.reload();
  await expect(page.getByLabel("only errors")).toBeChecked();
  await expect(page.getByRole("searchbox")).toHaveValue("fetch");
  await button(page, "Logs").click();
  await expect(page.getByRole("searchbox")).toHaveValue("leader");
}

plain(
  "a reload keeps a report's tab and filters, but another report does not",
  async ({ page }) => {
    await page.goto(pageOf("outage"));
    await page.getByLabel("Filter by node").selectOption("kafka-2");
    await page.getByLabel("Filter by partition").selectOption("orders-0");
    await expectReloadToKeepTheView(page);
    await expect(page.getByLabel("Filter by node")).toHaveValue("kafka-2");
    await expect(page.getByLabel("Filter by partition")).toHaveValue("orders-0");
    await page.goto(pageOf("loss"));
    await expect(button(page, "Summary")).toHaveAttribute("aria-pressed", "true");
    await expect(page.getByLabel("Filter by node")).toHaveValue("");
  },
);

test("a reload keeps the playground's tab and searches @both @smoke", async ({ page }) => {
  await expectReloadToKeepTheView(page);
});

test("a selected node is not selected in the next scenario @both", async ({ page }) => {
  await page.goto(new URL("#run/library=lose-two-of-three-zookeepers", page.url()).href);
  await button(page, /^zk-1/).first().click();
  await page.getByLabel("Filter by node").selectOption("zk-1");
  await page.getByRole("link", { name: "Playground" }).click();
  await expect(button(page, /^kafka-1/).first()).toBeVisible();
  await expect(page.getByLabel("Filter by node")).toHaveValue("");
  await expect(page.locator(".controls")).not.toContainText("zk-1");
});
