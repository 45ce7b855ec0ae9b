import { expect, test } from "@playwright/test";

import { address } from "./make-reports";
import { expectToFit } from "./served";

test("a cell of the what-if table opens its run in one window", async ({ page }) => {
  const errors: unknown[] = [];
  page.on("pageerror", (error) => errors.push(error));
  await page.clock.install();
  await page.setViewportSize({ width: 1440, height: 900 });
  await page.goto(address("what-if"));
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

test("a plan starts with its verdict", async ({ page }) => {
  await page.goto(address("plan"));
  await expect(page.locator(".verdict")).toContainText("Failed");
  await expect(page.getByRole("heading", { level: 1 })).toContainText("rolling restart");
});

for (const name of ["what-if", "plan"] as const) {
  test(`the ${name} page fits a 390-pixel screen`, async ({ page }) => {
    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto(address(name));
    await expectToFit(page);
  });
}
