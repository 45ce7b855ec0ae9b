import { expect, test, type Page } from "@playwright/test";

import { address } from "./make-reports";

/** The time label that each panel shows. */
async function times(page: Page): Promise<string[]> {
  const texts = await page.locator(".cluster h3, .logs h3, .cursor text, output").allTextContents();
  return texts.map((text) => /[\d.]+ s/.exec(text)![0]);
}

test("a passing run shows its summary without any interaction", async ({ page }) => {
  const requests: string[] = [];
  page.on("request", (request) => requests.push(request.url()));
  await page.goto(address("passing"));
  await expect(page.locator(".verdict")).toContainText("Passed");
  await expect(page.getByRole("heading", { level: 1 })).toContainText(
    "topic orders was unavailable to producers and consumers",
  );
  await expect(page.locator("#clients")).toContainText("produce(p1)");
  await expect(page.locator("#again")).toContainText("run lose-the-leader-broker-2-5 --seed 3");
  expect(requests).toEqual([address("passing")]);
});

test("the cursor moves all panels", async ({ page }) => {
  await page.goto(address("passing"));
  const timeline = page.locator(".timeline svg");
  const before = await times(page);
  expect(new Set(before).size).toBe(1);
  const { width } = (await timeline.boundingBox())!;
  await timeline.click({ position: { x: width * 0.9, y: 120 } });
  const after = await times(page);
  expect(new Set(after).size).toBe(1);
  expect(after[0]).not.toBe(before[0]);
  await expect(page.locator("[aria-current=time]")).toContainText("sets the ISR");
});

test("a killed broker is shown as down while its session is still open", async ({ page }) => {
  await page.goto(`${address("passing")}#t=20`);
  await expect(page.locator(".node.is-down")).toHaveCount(1);
  await expect(page.locator(".notes")).toContainText(
    "is dead, but its ZooKeeper session has not expired yet",
  );
  await expect(page.locator(".node.is-trouble")).toHaveCount(2);
});

test("an outage is explained by its causal chain", async ({ page }) => {
  await page.goto(address("passing"));
  await page.getByRole("button", { name: /^Why: produce\(p1\) recovers/ }).click();
  const causes = page.getByRole("list", { name: "Causes" }).getByRole("button");
  const expected = [/kill kafka/, /expires session/, /dead brokers/, /the old leader is offline/];
  const texts = await causes.allInnerTexts();
  const places = expected.map((pattern) => texts.findIndex((text) => pattern.test(text)));
  expect(places, texts.join("\n")).toEqual([...places].sort((a, b) => a - b));
  expect(places).not.toContain(-1);
  // Each cause can be explained in turn.
  await causes.filter({ hasText: "expires session" }).click();
  await expect(page.getByRole("button", { name: /^Why: .* expires session/ })).toHaveAttribute(
    "aria-expanded",
    "true",
  );
  expect(new Set(await times(page)).size).toBe(1);
});

test("a failing run shows the violated guarantee and the lost records", async ({ page }) => {
  await page.goto(address("failing"));
  await expect(page.locator(".verdict")).toContainText("Failed");
  const headline = await page.getByRole("heading", { level: 1 }).innerText();
  expect(headline).toMatch(/^\d+ acknowledged records were lost/);
  await page.locator("dt.failure + dd").getByRole("link").last().click();
  // The old leader has the lost records; the other two replicas do not.
  await expect(page.locator(".strips .lost")).toHaveCount(1);
  await expect(page.locator(".strips .missing")).toHaveCount(2);
  await expect(page.locator(".strips")).toContainText(`${parseInt(headline)} lost`);
});

test("everything works with the keyboard alone", async ({ page }) => {
  await page.goto(address("passing"));
  await page.keyboard.press("Home");
  expect((await times(page))[0]).toBe("0.000 s");
  const slider = page.getByRole("slider", { name: "Time" });
  for (let steps = 0; steps < 20; steps++) {
    await page.keyboard.press("ArrowRight");
    if (/kill/.test((await slider.getAttribute("aria-valuetext"))!)) break;
  }
  await expect(slider).toHaveAttribute("aria-valuetext", /kill kafka/);
  await page.keyboard.press("ArrowRight");
  await page.keyboard.press("w");
  await expect(page.getByRole("list", { name: "Causes" })).toContainText("kill kafka");
  await page.keyboard.press("/");
  await page.keyboard.type("controller");
  await expect(page.locator(".event")).toHaveCount(1);
  await page.keyboard.press("Escape");
  await page.keyboard.press("End");
  expect((await times(page))[0]).toBe("90.000 s");
});

test("the report fits a 320-pixel screen", async ({ page }) => {
  await page.setViewportSize({ width: 320, height: 640 });
  for (const report of ["passing", "failing"] as const) {
    await page.goto(address(report));
    await expect(page.locator(".timeline svg")).toBeVisible();
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(320);
  }
});

test.describe("without JavaScript", () => {
  test.use({ javaScriptEnabled: false });

  test("the text and a static timeline are still shown", async ({ page }) => {
    await page.goto(address("failing"));
    await expect(page.getByRole("img", { name: "Timeline of the run" })).toBeVisible();
    await expect(page.locator("ol.events")).toContainText("kill kafka-1");
  });
});

test("the report layout scales to a large cluster", async ({ page }) => {
  await page.goto(address("large"));
  const { y } = (await page.locator(".timeline svg").boundingBox())!;
  expect(y).toBeLessThan(2 * page.viewportSize()!.height);
  await expect(page.locator(".groups tr").first()).toContainText(
    "topic-0still unavailable at the end",
  );
  await expect(page.locator(".logs h3")).toContainText("Replicas of topic-");
  const marks = page.locator(".node.brokers");
  await page.goto(`${address("large")}#t=20`);
  await expect(marks).toHaveCount(12);
  const fills = await marks.evaluateAll((all) =>
    all.map((node) => getComputedStyle(node).getPropertyValue("--broker")),
  );
  expect(new Set(fills).size).toBe(12);
  const lanes = page.locator(".timeline .name", { hasText: "produce(" });
  await expect(lanes).toHaveCount(0);
  await page.getByLabel("a lane for each of the 41 clients").check();
  await expect(lanes).toHaveCount(40);
});
