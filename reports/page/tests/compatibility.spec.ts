// Links and browser storage from a release still open, and newer ones are rejected.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { inflateSync } from "node:zlib";
import { expect, type Page } from "@playwright/test";

import { root } from "../scripts/programs.mjs";
import { button, downloaded, testOf } from "./served";

type Items = Record<string, string>;

const FROZEN: { run: string; puzzle: string; storage: Items } = JSON.parse(
  readFileSync(join(root, "tests/compatibility/0c08d7ab/browser.json"), "utf8"),
);
const test = testOf("learn");

async function visit(page: Page, hash: string): Promise<void> {
  await page.goto(new URL(hash, page.url()).href);
}

function contentOf(link: string): Record<string, unknown> {
  return JSON.parse(inflateSync(Buffer.from(link.split("&of=")[1]!, "base64url")).toString());
}

async function reloadWith(page: Page, items: Items): Promise<void> {
  await page.evaluate((items) => {
    localStorage.clear();
    Object.assign(localStorage, items);
  }, items);
  await page.reload();
}

function storedItems(page: Page): Promise<Items> {
  return page.evaluate(() => ({ ...localStorage }));
}

test("a released link opens with its actions @smoke", async ({ page }) => {
  await visit(page, FROZEN.run);
  await expect(page.locator(".history li")).toHaveText([/kafka-1/]);
  await button(page, "Share").click();
  const link = await page.getByRole("textbox", { name: "Link" }).inputValue();
  expect(link).toContain("#run/format=1&seed=1&");
  expect(contentOf(link)).toMatchObject(contentOf(FROZEN.run));
});

test("a released solution still solves its puzzle @smoke", async ({ page }) => {
  await visit(page, FROZEN.puzzle);
  await expect(page.locator(".puzzle-task").getByRole("status")).toContainText("Solved!");
});

test("a link in a newer format is rejected @smoke", async ({ page }) => {
  for (const link of [FROZEN.run, FROZEN.puzzle]) {
    await visit(page, "#lessons");
    await expect(page.getByRole("alert")).toHaveCount(0);
    await visit(page, link.replace(/\/(?=[^/]*$)/, "/format=2&"));
    await expect(page.getByRole("alert")).toContainText("from a newer version");
  }
});

test("released answers and the language are kept @smoke", async ({ page }) => {
  await reloadWith(page, FROZEN.storage);
  await button(page, "English").click();
  const file = await downloaded(page, () => button(page, "Export my answers").click());
  expect(readFileSync(file, "utf8").match(/^"","[\w-]+","\w+"/gm)).toEqual([
    '"","stale-read","puzzle"',
    '"","quorum","6"',
    '"","quorum","7"',
  ]);
  expect(await storedItems(page)).toEqual({
    predictions: FROZEN.storage.predictions,
    language: '"en"',
    "language-format": "1",
  });
});

test("newer or damaged items are reported and left as they are @smoke", async ({ page }) => {
  const unreadable: Items[] = [
    { predictions: FROZEN.storage.predictions!, "predictions-format": "2" },
    { predictions: "[" },
    { predictions: "{}" },
    { predictions: "[null]" },
    { language: '"xx"' },
  ];
  for (const items of unreadable) {
    await reloadWith(page, items);
    await expect(page.getByRole("alert")).toContainText("newer version, or is damaged");
    await expect(page.getByText("0 of 8 completed")).toBeVisible();
    expect(await storedItems(page)).toMatchObject(items);
  }
});
