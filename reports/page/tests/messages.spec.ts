import { expect } from "@playwright/test";

import { rehearsal } from "../scripts/programs.mjs";
import { encodeLink, linkTo } from "../src/shared/link";
import { button, downloaded, testOf } from "./served";

const test = testOf("ui");

/** With two servers, a write needs the only follower. */
const scenario = `
name = "two-servers"
duration = "60s"
cluster = { zookeeper = 2, brokers = 0 }
clients = [{ id = "w1", write = { path = "/app", every = "1s" } }]
`;

test("a held proposal is stored only after its release, and replays @smoke", async ({ page }) => {
  const link = await encodeLink({ ...linkTo({ scenario }), seed: "1", time: 10e6 });
  await page.evaluate((hash) => (location.hash = hash), link);
  await expect(page.locator(".node.servers")).toHaveCount(2);
  const next = button(page, "Next message");
  const rows = page.locator(".messages li");
  const proposal = rows.filter({ hasText: "proposal" });
  const stored = rows.filter({ hasText: "stored" });
  while ((await proposal.count()) === 0) await next.click();
  await expect(page.locator(".message .pill")).toHaveText("proposal");

  await proposal.getByRole("button", { name: "Hold" }).press("Enter");
  await expect(page.locator(".held")).toHaveText("proposal");
  await page.getByLabel("Routine messages").check();
  while (!(await proposal.textContent())!.includes("2 held")) {
    await page.keyboard.press(".");
    await expect(stored).toHaveCount(0);
  }

  await page.getByLabel("Routine messages").uncheck();
  await proposal.getByRole("button", { name: "Release" }).press("Enter");
  await expect(next).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(stored).toBeVisible();

  await button(page, "Share").click();
  const file = await downloaded(page, () => button(page, "Download the scenario").click());
  const run = JSON.parse(rehearsal(["run", file, "--json"]));
  expect(run.steps).toHaveLength(2);
  await expect(page.getByRole("dialog")).toContainText(`fingerprint ${run.fingerprint}.`);
});

test("stepping reaches an election at once, and names its pre-votes @both", async ({ page }) => {
  await button(page, "+10 s").click();
  await page.locator(".node.servers.is-leads").click();
  await button(page, "Kill").click();
  await expect(page.locator(".history li")).toHaveCount(1);
  await page.getByLabel("Only elections").check();
  const rows = page.locator(".messages ul");
  await button(page, "Next message").click();
  await expect(rows).toContainText("pre-vote?");
  const labels = new Set<string>();
  while (!labels.has("I lead")) {
    await button(page, "Next message").click();
    for (const text of await rows.locator("span").allInnerTexts()) {
      for (const label of text.trim().split(", ")) labels.add(label);
    }
  }
  const answers = [...labels].filter((label) => /yes|^vote/.test(label));
  expect(answers).toEqual(["pre-vote: yes", "vote?", "yes"]);
});
