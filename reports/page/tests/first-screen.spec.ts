// The first screen of the course, and links to a local server.

import { expect } from "@playwright/test";

import { button, testOf } from "./served";

const test = testOf("learn");

test("a click kills a server, and another restarts it @smoke", async ({ page }) => {
  const status = page.locator(".first-screen [role=status]");
  await expect(status).toHaveText("3 of 3 up: writes continue");
  await button(page, /^zk-3/).click();
  await expect(status).toHaveText("2 of 3 up: writes continue");
  await button(page, /^zk-1/).press("Enter");
  await expect(status).toHaveText("1 of 3 up: no majority, so writes stop");
  await page.keyboard.press("Enter");
  await expect(status).toHaveText("2 of 3 up: writes continue");
});

test("killed servers stay down when the simulation ends @both", async ({ page }) => {
  const status = page.locator(".first-screen [role=status]");
  await button(page, /^zk-3/).click();
  await expect(status).toHaveText("2 of 3 up: writes continue");
  await button(page, /^zk-1/).click();
  await expect(status).toContainText("no majority");
  // Every frame now advances playback as far as it may.
  await page.evaluate(() => {
    const request = requestAnimationFrame;
    window.requestAnimationFrame = (draw) => request((now) => draw(1000 * now));
  });
  await button(page, "Play").click();
  await expect(status).toContainText(/3 of 3|The simulation ends here/, { timeout: 100_000 });
  await expect(page.locator(".node.is-down")).toHaveCount(2);
});

test("a local link says so, and opens in another copy", async ({ page }) => {
  await page.getByPlaceholder("Paste a code").fill("http://127.0.0.1:1/token/#lesson/quorum/2");
  await button(page, "Open").click();
  await button(page, "Share").click();
  await expect(page.getByRole("dialog")).toContainText("only on this computer");
  await expect(page.getByRole("dialog")).not.toContainText("Embed");
  await expect(page.getByLabel("Code to send")).toHaveValue("#lesson/quorum/2");
});
