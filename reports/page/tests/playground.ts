// Helpers for the tests of the playground's runs, files and exports.

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, type Page } from "@playwright/test";

import { root } from "../scripts/programs.mjs";
import { encodeLink, linkTo, type Link } from "../src/shared/link";
import { button } from "./served";

export async function follow(page: Page, hash: string): Promise<void> {
  await page.evaluate((hash) => (location.hash = hash), hash);
}

/** Opens a link at 10 s, and waits for the scenario with this name. */
export async function openRun(page: Page, name: string, link: Partial<Link>): Promise<void> {
  await follow(page, await encodeLink({ ...linkTo(link.subject!), time: 10e6, ...link }));
  await expect(page.locator(".about span").first()).toHaveText(name);
}

export async function inject(page: Page, node: string, action: string): Promise<void> {
  await button(page, new RegExp(`^${node}:`)).click();
  await button(page, action).click();
}

/** Does something that must ask for confirmation, and answers. Returns the question. */
export async function answering(page: Page, isYes: boolean, action: () => Promise<unknown>) {
  let question = "";
  page.once("dialog", (dialog) => {
    question = dialog.message();
    return isYes ? dialog.accept() : dialog.dismiss();
  });
  await action();
  await expect.poll(() => question).not.toBe("");
  return question;
}

/**
 * Downloads the scenario into an empty directory outside the repository, and runs the command that
 * the share dialog shows. Returns the run, which must be the one on the page.
 */
export async function replayExport(page: Page) {
  await button(page, "Share").click();
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    button(page, "Download the scenario").click(),
  ]);
  const cwd = mkdtempSync(join(tmpdir(), "export-"));
  await download.saveAs(join(cwd, download.suggestedFilename()));
  const command = await page.locator("dialog pre", { hasText: "rehearsal run" }).innerText();
  const program = resolve(root, process.env.REHEARSAL ?? "target/release/rehearsal");
  const script = `rehearsal() { "$0" "$@" --json; }; ${command}`;
  const { stdout, stderr } = spawnSync("sh", ["-c", script, program], { cwd, encoding: "utf8" });
  rmSync(cwd, { recursive: true });
  expect(stdout, stderr).toContain('"fingerprint"');
  const run = JSON.parse(stdout);
  await expect(page.getByRole("dialog")).toContainText(`fingerprint ${run.fingerprint}.`);
  return run;
}
