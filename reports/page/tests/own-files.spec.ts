// "Your cluster": the findings in the user's files, and the runs on them.

import { writeFileSync } from "node:fs";
import { expect, type Page } from "@playwright/test";

import { rehearsal } from "../scripts/programs.mjs";
import { answering, follow, inject, openRun, replayExport } from "./playground";
import { button, testOf } from "./served";

const test = testOf("ui");

function composeOf(ids: number[]): string {
  const services = ids.map(
    (id, index) => `  kafka${index + 1}:
    image: apache/kafka:4.1.0
    environment:
      CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
      KAFKA_NODE_ID: ${id}
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka${index + 1}:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: ${ids.map((_, at) => `${at + 1}@kafka${at + 1}:9093`)}
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_SSL_KEY_PASSWORD: hunter2
`,
  );
  return `services:\n${services.join("")}`;
}
const CORRECT = composeOf([1]);
const DUPLICATE_ID = composeOf([1, 2, 2]);

async function drop(page: Page, files: Record<string, string>): Promise<void> {
  await follow(page, "#files");
  const all = Object.entries(files).map(([name, text]) => ({
    name,
    mimeType: "text/plain",
    buffer: Buffer.from(text),
  }));
  await page.locator("input[type=file]").setInputFiles(all);
}

function injectLink(page: Page) {
  return page.getByRole("link", { name: "Inject faults manually" });
}

test("errors are shown with their lines, in place of the matrix @both @smoke", async ({
  page,
}, info) => {
  await drop(page, { "compose.yml": DUPLICATE_ID });
  writeFileSync(info.outputPath("compose.yml"), DUPLICATE_ID);
  const { findings } = JSON.parse(
    rehearsal(["check", info.outputPath("compose.yml"), "--json"], 1),
  );
  const errors = findings.filter(({ severity }: any) => severity === "error");
  const shown = page.locator(".findings .is-error");
  await expect(shown).toContainText(
    errors.map(
      ({ rule, location, message }: any) => `${rule} compose.yml:${location.line}${message}`,
    ),
  );
  await expect(shown).toHaveCount(errors.length);
  await expect(page.locator("iframe")).toHaveCount(0);
});

test("a corrected file replaces the earlier one @both", async ({ page }) => {
  const chips = page.getByRole("button", { name: /^Remove / });
  await drop(page, { "compose.yml": "services: [" });
  await expect(page.getByRole("alert")).toBeVisible();
  await drop(page, { "compose.yml": CORRECT });
  await expect(chips).toHaveText(["compose.yml ✕"]);
  await expect(page.locator("iframe")).toBeVisible();
  await expect(page.getByRole("alert")).toHaveCount(0);
  await button(page, "Keep both versions").click();
  await expect(chips).toHaveText(["compose.yml ✕", "2/compose.yml ✕"]);
});

test("a README is named and left out @both", async ({ page }) => {
  await drop(page, { "compose.yml": CORRECT, "README.md": "# Kafka\n\n```\nservices:\n```" });
  await expect(page.getByText(/^Not read.*: README\.md$/)).toBeVisible();
  await expect(page.locator("iframe")).toBeVisible();
});

test("a file of more than 1 MiB is read @both", async ({ page }) => {
  await drop(page, { "compose.yml": `${DUPLICATE_ID}# ${"x".repeat(1 << 20)}\n` });
  await expect(page.locator(".findings .is-error").first()).toBeVisible();
});

test("a reload keeps the files and their runs, without secrets @both @smoke", async ({ page }) => {
  const history = page.locator(".history li");
  await drop(page, { "compose.yml": CORRECT });
  await injectLink(page).click();
  await button(page, "+10 s").click();
  await inject(page, "kafka1", "Pause");
  await expect(history).toHaveCount(1);
  await page.reload();
  await expect(history).toHaveText([/Pause: kafka1/]);
  await expect(page.locator(".site > pre")).toContainText("only the simulated settings");
  const storage = await page.evaluate(() => JSON.stringify([sessionStorage, localStorage]));
  expect(storage).toContain("KAFKA_NODE_ID");
  expect(storage + page.url()).not.toContain("hunter2");
  await replayExport(page);

  await answering(page, false, () => drop(page, { "other.yml": CORRECT }));
  await expect(page.getByText(/add the files again: compose\.yml$/)).toBeVisible();
  await drop(page, { "compose.yml": CORRECT });
  await expect(page.locator("iframe")).toBeVisible();
  await injectLink(page).click();
  await expect(history).toHaveText([/Pause: kafka1/]);
});

test("a reload says which files it could not keep @both", async ({ page }) => {
  await drop(page, { "compose.yml": "services: [" });
  await expect(page.getByRole("alert")).toBeVisible();
  await page.reload();
  await expect(page.getByText(/could not keep.*compose\.yml$/)).toBeVisible();
  await follow(page, "#run/files");
  await expect(page.getByRole("alert")).toContainText("could not be kept");
  await expect(page.locator(".node")).toHaveCount(0);
});

const FROM = '[cluster]\nfrom = ["compose.yml"]\n';
const DEEP = "directory/".repeat(11);
const EXPORTS = {
  "a pasted file": { pasted: CORRECT },
  "hidden files in a directory": {
    [`${DEEP}compose.yml`]: CORRECT.replace("4.1.0", "${TAG}"),
    [`${DEEP}.env`]: "TAG=4.1.0",
  },
  "a scenario and its cluster": {
    "mine.toml": `name = "playground"\nduration = "20s"\n${FROM}`,
    "compose.yml": CORRECT,
  },
  "a cluster table": { "cluster.toml": FROM, "compose.yml": CORRECT },
};

for (const [title, texts] of Object.entries(EXPORTS)) {
  test(`the export of ${title} replays in an empty directory @both`, async ({ page }) => {
    const files = Object.entries(texts).map(([name, text]) => ({ name, text }));
    await openRun(page, "playground", { subject: { files } });
    await inject(page, "kafka1", "Pause");
    await expect(page.locator(".history li")).toHaveCount(1);
    expect((await replayExport(page)).saved_run.replay).toBe("identical");
  });
}

const served = testOf("ui", "scenarios/clusters/kraft-strimzi-single/docker-compose.yml");

served("the export of a served cluster replays in an empty directory", async ({ page }) => {
  await replayExport(page);
});
