// The course on a laptop, on a projector with a presentation remote, and on a phone.

import { expect, type Page } from "@playwright/test";

import { go, openStep, SCREENS, showEndOf } from "./course";
import { button, expectToFit, testOf } from "./served";

const test = testOf("learn");

/** Describes what does not fit. A phone may scroll down. */
async function overflowsOf(page: Page): Promise<string[]> {
  // The diagram is measured in one frame, and scaled in the next.
  for (let frame = 0; frame < 3; frame++) {
    await page.evaluate(() => new Promise(requestAnimationFrame));
  }
  return page.evaluate(() => {
    const { scrollWidth, scrollHeight } = document.documentElement;
    const found: string[] = [];
    if (scrollWidth > innerWidth) found.push(`${scrollWidth} px wide`);
    if (innerWidth > 900 && scrollHeight > innerHeight) found.push(`${scrollHeight} px high`);
    if (document.querySelector(".words")!.clientWidth < 280) found.push("narrow text");
    for (const label of document.querySelectorAll(".step-views :is(text, span, small, th)")) {
      // The sequence diagram abbreviates the sentence of a fault, which the step's text describes.
      if (label.closest(".sequence :is(.as-fault, .as-step)")) continue;
      const isHidden = label.clientWidth > 0 && label.scrollWidth > label.clientWidth + 1;
      const isCut = label instanceof SVGElement ? /.…$/.test(label.textContent!) : isHidden;
      if (isCut) found.push(`truncated: ${label.textContent}`);
    }
    return found;
  });
}

test("no step overflows a screen or truncates a label", async ({ page }) => {
  test.setTimeout(900_000);
  const { lessons } = JSON.parse((await page.locator("#data").textContent())!).site;
  const overflows: string[] = [];
  const screens = { ...SCREENS, "large projector": { width: 1920, height: 1080 } };
  for (const [screen, size] of Object.entries(screens)) {
    await page.setViewportSize(size);
    // The button would also enter fullscreen, in which the window cannot be resized.
    await page.evaluate(
      (isOn) => document.documentElement.classList.toggle("projector", isOn),
      screen.includes("projector"),
    );
    for (const { name } of lessons) {
      await openStep(page, `${name}/1`);
      const steps = (await page.locator(".steps a").count()) - 1;
      for (let step = 1; step <= steps; step++) {
        await showEndOf(page, `${name}/${step}`);
        for (const what of await overflowsOf(page)) {
          overflows.push(`${screen} ${name}/${step}: ${what}`);
        }
      }
    }
  }
  expect(overflows).toEqual([]);
});

for (const screen of ["laptop", "projector"] as const) {
  test(`every node can be clicked without scrolling: ${screen} @both`, async ({ page }) => {
    await page.setViewportSize(SCREENS[screen]);
    if (screen === "projector") await button(page, "Projector").click();
    for (const [address, nodes] of [
      ["#lessons", 4],
      ["#lesson/quorum/end", 6],
      ["#lesson/isr-is-not-a-quorum/end", 8],
      ["#puzzle/stale-read", 5],
    ] as const) {
      await go(page, address);
      await expect(page.locator(".picture .node")).toHaveCount(nodes);
      for (const node of await page.locator(".picture .node .body").all()) {
        await expect(node, address).toBeInViewport({ ratio: 0.99 });
      }
      await expectToFit(page);
    }
  });
}

test("a remote turns every page, wherever the focus is @both @smoke", async ({ page }) => {
  await showEndOf(page, "quorum/8");
  await page.getByRole("slider").focus();
  await page.keyboard.press("PageDown");
  await expect(page.locator(".challenge")).toBeVisible();
  await page.keyboard.press("PageDown");
  await expect(page.locator("[data-step='three-against-four/1']")).toBeVisible();
  await page.keyboard.press("PageUp");
  await expect(page.locator(".challenge")).toBeVisible();
  await page.keyboard.press("PageUp");
  await expect(page).toHaveURL(/quorum\/8$/);
});

test("a remote does not skip the explanation of a step that is playing @both", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await openStep(page, "quorum/6");
  await page.keyboard.press("PageDown");
  await page.keyboard.press("PageDown");
  await expect(page.locator(".answer b")).toHaveText("No");
});

test("projector mode enlarges the rule, and ends with fullscreen @both", async ({ page }) => {
  await page.setViewportSize({ width: 1920, height: 1080 });
  await go(page, "#lesson/quorum/end");
  await button(page, "Projector").click();
  const size = await page.locator("blockquote").evaluate((rule) => getComputedStyle(rule).fontSize);
  expect(parseFloat(size)).toBeGreaterThan(28);
  await page.waitForFunction(() => document.fullscreenElement);
  await page.evaluate(() => document.exitFullscreen());
  await expect(page.getByRole("link", { name: "Puzzles" })).toBeVisible();
});

test("the cross marks the learner's choice, which a phone shows too @both", async ({ page }) => {
  await page.setViewportSize(SCREENS.phone);
  await showEndOf(page, "quorum/7");
  await expect(page.locator(".answer")).toHaveText("Answer: zk-2 you predicted zk-1 ✕");
  await expect(button(page, "zk-1")).toBeVisible();
});
