import { expect } from "@playwright/test";

import { showEndOf } from "./course";
import { testOf } from "./served";

const test = testOf("learn");

test("majorities overlap, and halves need not", async ({ page }) => {
  await showEndOf(page, "quorum/5");
  await expect(page.locator(".band-label")).toHaveText("2 of 3: a majority");
  await expect(page.locator(".picture .message")).toHaveCount(0);
  await showEndOf(page, "quorum/7");
  await expect(page.locator(".majorities")).toContainText("zk-2 is in both");
  await showEndOf(page, "quorum/8");
  await expect(page.locator(".band-label")).toHaveText(Array(2).fill("2 of 4: not a majority"));
  await showEndOf(page, "three-against-four/6");
  await expect(page.locator(".majorities")).toContainText("no server in both");
});

test("the picture names the listed leader, even if it is down @both @smoke", async ({ page }) => {
  for (const [step, leader] of [
    ["the-leader-dies/2", "kafka-1"],
    ["zookeeper-and-then-a-broker/2", "kafka-1"],
    ["the-last-replica-standing/2", "none"],
  ] as const) {
    await showEndOf(page, step);
    await expect(page.locator("figure")).toContainText(`Listed leader: ${leader}`);
  }
});

test("the picture shows the phase of a migration @both", async ({ page }) => {
  const phase = page.locator(".phases [aria-current=true]");
  await showEndOf(page, "the-migration/1");
  await expect(phase).toHaveText("On ZooKeeper");
  await showEndOf(page, "the-migration/4");
  await expect(phase).toHaveText("Dual-write");
  await showEndOf(page, "the-migration/5");
  await expect(phase).toHaveText("Finalised");
  await page.getByRole("slider").fill("0");
  await expect(phase).toHaveText("Dual-write");
});

test("the explanation mentions the pre-vote that the diagram rejects @both", async ({ page }) => {
  await showEndOf(page, "pre-vote/6");
  await expect(page.locator(".sequence g.arrow.is-no")).toHaveCount(1);
  await expect(page.locator(".outcome")).toContainText("The first request is rejected");
});
