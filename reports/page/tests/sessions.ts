// Opens a playground session by its link, which is faster than clicking.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";

import { root } from "../scripts/programs.mjs";
import type { Fork } from "../src/shared/backend";
import { encodeLink } from "../src/shared/link";

export function library(name: string): string {
  return readFileSync(join(root, `scenarios/library/${name}.toml`), "utf8");
}

/** Actions have times in µs, and `time` is in seconds. */
export async function openSession(
  page: Page,
  scenario: string,
  actions: Fork["actions"],
  time: number,
  seed = 1,
): Promise<void> {
  const forks = [{ extra_minutes: 0, actions }];
  const link = { subject: { scenario }, forks, active: 0, seed: `${seed}`, time: time * 1e6 };
  // The shown run must not be taken for the new one.
  await page.goto(new URL("#library", page.url()).href);
  await expect(page.locator(".live")).toHaveCount(0);
  await page.goto(new URL(await encodeLink(link), page.url()).href);
  await expect(page.locator(".live .picture")).toBeVisible();
}

/** The number of lost records that the diagram shows. */
export async function lostRecords(page: Page): Promise<number> {
  const text = await page.locator(".gauges").innerText();
  return Number(/records lost: ([\d,]+)/.exec(text)?.[1]!.replaceAll(",", "") ?? 0);
}
