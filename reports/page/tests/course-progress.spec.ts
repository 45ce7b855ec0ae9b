// What the learner did is saved at once, and restored.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";

import { root } from "../scripts/programs.mjs";
import { go, openStep } from "./course";
import { button, downloaded, testOf } from "./served";

const test = testOf("learn");

/** The exported answers, without the learner and the question. */
async function exported(page: Page): Promise<string[]> {
  await go(page, "#lessons");
  const file = await downloaded(page, () => button(page, "Export my answers").click());
  const rows = readFileSync(file, "utf8").trim().split("\r\n").slice(1);
  return rows.map((row) => row.slice(1, -1).split('","').toSpliced(3, 1).slice(1).join(" "));
}

test("a prediction is saved before its step has played @both @smoke", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await openStep(page, "quorum/6");
  await button(page, "Yes").click();
  expect(await exported(page)).toEqual(["quorum 6 Yes No false"]);
});

test("a prediction does not count once the answer has been seen @both", async ({ page }) => {
  await openStep(page, "quorum/6");
  await button(page, "Just show me").click();
  await page.reload();
  await openStep(page, "quorum/6");
  await button(page, "No").click();
  await expect(page.locator(".outcome")).toContainText("Not counted");
  expect(await exported(page)).toEqual(["quorum 6  No false"]);
  await expect(page.locator(".course")).not.toContainText("correct");
});

test("two tabs keep each other's answers @both @smoke", async ({ page }) => {
  const other = await page.context().newPage();
  await other.goto(page.url());
  await openStep(other, "three-against-four/3");
  await openStep(page, "quorum/6");
  await button(page, "No").click();
  await expect(page.locator(".answer")).toBeVisible();
  await other.waitForFunction(() => localStorage.getItem("predictions"));
  await button(other, "No").click();
  await expect(other.locator(".answer")).toBeVisible();
  await other.reload();
  const lessons = (await exported(other)).map((row) => row.split(" ")[0]);
  expect(lessons).toEqual(["quorum", "three-against-four"]);
});

test("an answer and the place in a lesson are restored @both @smoke", async ({ page }) => {
  await openStep(page, "quorum/6");
  await button(page, "Yes").click();
  await go(page, "#lessons");
  await page.reload();
  await page.getByRole("link", { name: "Continue: Why two out of three" }).click();
  await expect(page.locator(".answer")).toContainText("you predicted Yes");
  await button(page, "Ask again").click();
  await button(page, "No").click();
  await expect(page.locator(".outcome")).toContainText("Your first answer counts: Yes.");
});

test("the learner is told if answers cannot be saved @both", async ({ page }) => {
  await page.evaluate(() => {
    Storage.prototype.setItem = () => {
      throw new DOMException("full", "QuotaExceededError");
    };
  });
  await openStep(page, "quorum/6");
  await button(page, "No").click();
  await expect(page.getByRole("alert")).toContainText("a reload will lose it");
  expect(await exported(page)).toEqual(["quorum 6 No No true"]);
});

test("an uploaded lesson survives a reload, and another tab asks for it @both", async ({
  page,
}) => {
  const directory = join(root, "tests/compatibility/0c08d7ab/lesson");
  const files = ["one-of-three.toml", "one-of-three.lesson.toml"];
  await page.locator("input[type=file]").setInputFiles(files.map((file) => join(directory, file)));
  await expect(page.locator("[data-step='one-of-three/1']")).toBeVisible();
  await page.reload();
  await expect(page.locator("[data-step='one-of-three/1']")).toBeVisible();

  const other = await page.context().newPage();
  await other.goto(page.url());
  await expect(other.getByRole("alert")).toContainText("open its two files again");
});

test("the page says that each port has its own progress", async ({ page }) => {
  await expect(page.getByText("separately for each port")).toContainText(new URL(page.url()).host);
});
