// Helpers for the tests of the course.

import { expect, type Page } from "@playwright/test";

export const SCREENS = {
  laptop: { width: 1366, height: 650 },
  projector: { width: 1024, height: 768 },
  phone: { width: 390, height: 844 },
};

/** Goes to another page of the site without reloading it. */
export async function go(page: Page, hash: string): Promise<void> {
  await page.evaluate((hash) => (location.hash = hash), hash);
}

/** Opens a step such as `quorum/6`, and waits for its run. */
export async function openStep(page: Page, step: string): Promise<void> {
  await go(page, `#lesson/${step}`);
  await page.locator(`[data-step="${step}"]`).waitFor({ timeout: 60_000 });
}

/** Opens a step, and gives the first answer if it has a question. */
export async function showEndOf(page: Page, step: string): Promise<void> {
  await openStep(page, step);
  await page.evaluate(() =>
    document.querySelector<HTMLElement>(".question:not(.answered) .button")?.click(),
  );
  await expect(page.locator(".next.primary")).toBeVisible();
}
