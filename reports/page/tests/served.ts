// Helpers for testing a page served by `rehearsal`, or the static site.

import { test as base, expect, type Locator, type Page } from "@playwright/test";

import { serve, serveSite } from "../scripts/programs.mjs";

/**
 * Starts a separate server for each test and opens its page. Without a command, it serves the
 * static site. So does the project `site`, for the tests of `ui` and `learn` that are tagged
 * `@both`. A test fails if the page throws an error or sends a request to another host.
 */
export function testOf(...command: string[]) {
  return base.extend({
    page: async ({ page }, use, { project }) => {
      const isStatic = command.length === 0 || project.name === "site";
      const { url, stop } = await (isStatic ? serveSite() : serve(command));
      const errors: unknown[] = [];
      page.on("pageerror", (error) => errors.push(error));
      page.context().on("request", (request) => {
        const isOwn = [url, "blob:", "data:"].some((start) => request.url().startsWith(start));
        if (!isOwn) errors.push(request.url());
      });
      await page.goto(isStatic && command[0] === "ui" ? `${url}#run/` : url);
      await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
      await use(page);
      stop();
      expect(errors).toEqual([]);
    },
  });
}

export function button(page: Page, name: string | RegExp): Locator {
  return page.getByRole("button", { name, exact: true });
}

/** The two ways to press a button or to follow a link. */
export const DEVICES = {
  mouse: (target: Locator) => target.click(),
  keyboard: async (target: Locator) => {
    for (let presses = 0; presses < 100; presses++) {
      const key = await target.evaluate((wanted) => {
        const position = document.activeElement!.compareDocumentPosition(wanted);
        const isAhead = position & Node.DOCUMENT_POSITION_FOLLOWING;
        return position === 0 ? "Enter" : isAhead ? "Tab" : "Shift+Tab";
      });
      await target.page().keyboard.press(key);
      if (key === "Enter") return;
    }
    throw new Error(`Tab does not reach ${target}`);
  },
};

/** The path of the file that an action downloads. */
export async function downloaded(page: Page, action: () => Promise<void>): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent("download"), action()]);
  return download.path();
}

export async function expectToFit(page: Page): Promise<void> {
  const width = () => page.evaluate(() => document.documentElement.scrollWidth);
  await expect.poll(width).toBe(page.viewportSize()!.width);
}
