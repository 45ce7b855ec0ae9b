// axe-core must find no serious or critical violation on any kind of page.

import AxeBuilder from "@axe-core/playwright";
import { expect, test as plain, type Page } from "@playwright/test";

import { address } from "./make-reports";
import { pageOf } from "./own-pages";
import { button, testOf } from "./served";

const test = testOf("learn");

async function expectAccessible(page: Page, state = ""): Promise<void> {
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    // The legacy mode does not open a second page for each analysis.
    const axe = new AxeBuilder({ page }).setLegacyMode();
    // Only the colours differ between the schemes.
    if (colorScheme === "dark") axe.withRules(["color-contrast", "link-in-text-block"]);
    else axe.options({ rules: { "label-content-name-mismatch": { enabled: true } } });
    const { violations } = await axe.analyze();
    const found = violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
    expect.soft(found, `${colorScheme} ${state}`).toEqual([]);
  }
}

/** Loads the page anew, because an embedded figure is chosen only at the start. */
async function visit(page: Page, hash: string): Promise<void> {
  const url = new URL(hash, page.url()).href;
  await page.goto("about:blank");
  await page.goto(url);
}

/** Each page, with an element that shows that it has loaded. */
const PAGES = {
  "#lessons": ".node",
  "#lesson/quorum/7": ".view-majorities ~ .view-quorum-log",
  "#lesson/duplicates-and-idempotence/3": ".view-sequence ~ .view-partition-log",
  "#lesson/kafka-in-znodes/1": ".view-znodes",
  "#lesson/listeners/2": ".view-listeners",
  "#lesson/a-rebalance/3": ".view-lag",
  "#lesson/are-five-faster/1": ".view-work",
  "#lesson/quorum/end": ".node",
  "#embed/quorum/5": ".node",
  "#puzzles": ".contents",
  "#puzzle/stale-read": ".node",
  "#library": ".library",
  "#files": ".inputs",
};

for (const [hash, selector] of Object.entries(PAGES)) {
  test(`${hash} is accessible`, async ({ page }) => {
    await visit(page, hash);
    await expect(page.locator(selector).first()).toBeVisible();
    await expectAccessible(page);
    if (await button(page, "Just show me").isVisible()) {
      await page.locator(".question .button").first().click();
      await expect(page.locator(".outcome .answer")).toBeVisible();
      await expectAccessible(page, "with the answer");
    }
  });
}

test("the playground and its share dialog are accessible", async ({ page }) => {
  await visit(page, "#run");
  await button(page, "+10 s").click();
  await page.locator(".node[role=button]").first().press("Enter");
  await expectAccessible(page);
  await button(page, "Share").click();
  await expect(page.getByRole("dialog")).toBeVisible();
  await expectAccessible(page, "dialog");
});

plain("every tab of a report is accessible", async ({ page }) => {
  await page.goto(address("failing"));
  const tabs = page.getByRole("navigation", { name: "Panels" }).getByRole("button");
  await expect(tabs.first()).toBeVisible();
  for (const tab of await tabs.all()) {
    await tab.click();
    await expectAccessible(page, await tab.innerText());
  }
});

for (const name of ["what-if", "plan"] as const) {
  plain(`the ${name} page is accessible, also where it scrolls sideways`, async ({ page }) => {
    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto(pageOf(name));
    await expectAccessible(page);
  });
}
