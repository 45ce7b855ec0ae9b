import { expect, test, type Page } from "@playwright/test";

import { pageOf } from "./own-pages";
import { button, downloaded } from "./served";

function cells(page: Page) {
  return page.locator("td button").filter({ hasText: /DOWN|\d s/ });
}

test("a cell of the what-if table opens its run in one window", async ({ page }) => {
  const errors: unknown[] = [];
  page.on("pageerror", (error) => errors.push(error));
  await page.clock.install();
  await page.setViewportSize({ width: 1440, height: 900 });
  await page.goto(pageOf("what-if"));
  await expect(page.locator("dl").first()).toContainText("At risk");
  await page.getByRole("button", { name: "DOWN" }).first().press("Enter");
  const run = page.frameLocator("iframe");
  await run.getByRole("button", { name: "Metrics" }).click();
  for (const panel of [".timeline", ".cluster", ".chart", ".cursor-bar"]) {
    await expect(run.locator(panel).first()).toBeInViewport();
  }
  await page.clock.runFor(1000);
  expect(errors).toEqual([]);
});

test("every cell draws its run, not only the first one that is opened @smoke", async ({ page }) => {
  await page.goto(pageOf("what-if"));
  expect(await cells(page).count()).toBeGreaterThan(1);
  for (const cell of await cells(page).all()) {
    await cell.click();
    await expect(page.frameLocator("iframe").locator(".timeline .cursor")).toBeInViewport();
    await button(page, "Close").click();
  }
});

test("the run behind a cell has the cell's result and subject @smoke", async ({ page }) => {
  await page.goto(pageOf("what-if"));
  const run = page.frameLocator("iframe");
  await cells(page).first().click();
  await expect(run.locator(".verdict.Failed")).toContainText("DOWN t, after losing kafka-");
  await expect(run.getByRole("heading", { level: 1 })).toContainText("but find no new records");
  await expect(run.locator("main")).not.toContainText("rehearsal-0");
  await button(page, "Close").click();

  const groups = page.getByRole("row", { name: "consumer groups" }).getByRole("button");
  const length = await groups.innerText();
  await groups.click();
  await expect(run.getByRole("heading", { level: 1 })).toHaveText(
    `Offset commits recover within ${length}.`,
  );
});

test("the picture of a cell's run can be saved", async ({ page }) => {
  await page.goto(pageOf("what-if"));
  await cells(page).first().click();
  const save = page.frameLocator("iframe").getByRole("button", { name: "Save the picture" });
  await downloaded(page, () => save.click());
});

for (const name of ["what-if", "sweep"] as const) {
  test(`a time link moves the cursor of the run in the ${name} page`, async ({ page }) => {
    await page.goto(pageOf(name));
    if (name === "what-if") await cells(page).first().click();
    const run = page.frameLocator("iframe");
    const link = run.locator('.summary a[href^="#t="]').last();
    const time = Number((await link.getAttribute("href"))!.slice("#t=".length));
    await run.locator("main").press("End");
    await link.click();
    await expect(run.getByRole("slider")).toHaveAttribute("aria-valuenow", `${time}`);
  });
}

test("the page of a requirement that is not met says so", async ({ page }) => {
  await page.goto(pageOf("gate"));
  await expect(page.locator(".verdict")).toContainText("Failed");
});

test("a plan starts with its verdict, and has the fix before the first restart", async ({
  page,
}) => {
  await page.goto(pageOf("plan"));
  await expect(page.locator(".verdict")).toContainText("Failed");
  await expect(page.getByRole("heading", { level: 1 })).toContainText("rolling restart");
  await expect(page.locator("dl").first()).toContainText(/fix first.*t: /);
  const firstStep = page.getByRole("heading", { name: /^1\. / }).first();
  await expect(firstStep).toHaveText("1. Stop until the plan passes");
});
