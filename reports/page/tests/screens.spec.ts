// Reports, overview pages and the playground on a laptop, a projector and a phone.

import { expect, test as plain, type Locator, type Page } from "@playwright/test";

import { pageOf } from "./own-pages";
import { button, expectToFit, testOf } from "./served";

const test = testOf("ui");

const WINDOWS = { laptop: { width: 1366, height: 650 }, projector: { width: 1024, height: 768 } };
const SCREENS = { ...WINDOWS, phone: { width: 390, height: 844 } };
/** The height of a line of the logs. */
const ROW = 26;

async function expectRows(logs: Locator, count: number): Promise<void> {
  await expect(logs).toBeInViewport({ ratio: 0.99 });
  await expect.poll(async () => (await logs.boundingBox())!.height).toBeGreaterThan(count * ROW);
}

async function expectOneWindow(page: Page, panels: string[]): Promise<void> {
  for (const panel of ["h1", ".timeline", ".cursor-bar", ...panels]) {
    await expect(page.locator(panel).first()).toBeInViewport({ ratio: 0.99 });
  }
  await expectToFit(page);
}

for (const [screen, size] of Object.entries(WINDOWS)) {
  plain(`a report has room for its logs on a ${screen}`, async ({ page }) => {
    await page.setViewportSize(size);
    await page.goto(pageOf("loss"));
    await button(page, "Logs").click();
    await expectRows(page.locator(".events > ol"), 8);
    await expectOneWindow(page, [".cluster"]);
  });

  plain(`the time axis stays in view while the lanes scroll on a ${screen}`, async ({ page }) => {
    await page.setViewportSize(size);
    await page.goto(pageOf("loss"));
    const lane = page.locator(".timeline .name").last();
    await lane.scrollIntoViewIfNeeded();
    await expect(page.locator(".timeline .name").first()).not.toBeInViewport({ ratio: 1 });
    await expect(page.locator(".timeline .tick").first()).toBeInViewport();
    await expect(page.locator(".timeline .cursor text")).toBeInViewport();
  });

  test(`the playground has room for its logs on a ${screen} @both @smoke`, async ({ page }) => {
    await page.setViewportSize(size);
    await button(page, "+10 s").click();
    await expectRows(page.locator(".events > ol"), 6);
    await button(page, /^kafka-1/)
      .first()
      .click();
    await expect(button(page, "Kill")).toBeInViewport({ ratio: 1 });
    await expectOneWindow(page, [".picture"]);
  });
}

test("every tab of the playground fits a phone @both", async ({ page }) => {
  await button(page, "+10 s").click();
  await page.setViewportSize(SCREENS.phone);
  const tabs = page.getByRole("navigation", { name: "Panels" }).getByRole("button");
  for (const tab of await tabs.all()) {
    await tab.click();
    await expectToFit(page);
  }
});

for (const name of ["what-if", "plan", "sweep"] as const) {
  plain(`the ${name} page and its run fit every screen`, async ({ page }) => {
    for (const [screen, size] of Object.entries(SCREENS)) {
      await page.setViewportSize(size);
      await page.goto(pageOf(name));
      await expectToFit(page);
      if (name === "plan") continue;

      if (name === "what-if") await page.getByRole("button", { name: "DOWN" }).first().click();
      else await page.locator("iframe").evaluate((frame) => frame.scrollIntoView());
      await expect(page.locator("iframe")).toBeInViewport({ ratio: 0.99 });
      const run = page.frameLocator("iframe");
      const panels = screen === "phone" ? [] : [".timeline", ".cluster", ".tabs"];
      for (const panel of ["h1", ".cursor-bar", ...panels]) {
        await expect(run.locator(panel), screen).toBeInViewport({ ratio: 0.99 });
      }
    }
  });
}
