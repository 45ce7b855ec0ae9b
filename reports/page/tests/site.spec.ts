// The static site, with the simulator in the browser. `npm run site` builds it.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { deflateSync, gzipSync } from "node:zlib";
import { test as plain, expect, type Page } from "@playwright/test";

import { rehearsal, root, serveSite, site } from "../scripts/programs.mjs";
import { button, downloaded, testOf } from "./served";

const test = testOf();

const SCENARIO = 'name = "small"\nduration = "20s"\ncluster.zookeeper = 3\n';

function linkOf(content: unknown, parts = ""): string {
  const text = typeof content === "string" ? content : JSON.stringify(content);
  return `#run/${parts}of=${deflateSync(text).toString("base64url")}`;
}

function runOf(subject: unknown, actions: unknown[] = []) {
  return { subject, forks: [{ extra_minutes: 0, actions }], active: 0 };
}

async function follow(page: Page, hash: string): Promise<void> {
  await page.evaluate((hash) => (location.hash = hash), hash);
}

async function sharedLink(page: Page): Promise<string> {
  await button(page, "Share").click();
  return page.getByRole("textbox", { name: "Link" }).inputValue();
}

plain("library fingerprints are the same in the WebAssembly build", () => {
  const inBrowser = JSON.parse(readFileSync(join(site, "../fingerprints.json"), "utf8"));
  const files = readdirSync(join(root, "scenarios/library")).filter((name) =>
    name.endsWith(".toml"),
  );
  const paths = files.map((name) => `scenarios/library/${name}`);
  const lines = rehearsal(["run", "--json", "--seed", "1", ...paths])
    .trim()
    .split("\n");
  const runs = lines.map((line) => JSON.parse(line)).filter((run) => run.fingerprint);
  expect(runs).toHaveLength(files.length);
  expect(inBrowser).toEqual(Object.fromEntries(runs.map((run) => [run.scenario, run.fingerprint])));
});

test("the documentation is linked and can be searched", async ({ page }) => {
  await page.getByRole("link", { name: "Docs" }).click();
  await page.getByRole("button", { name: "Toggle Searchbar" }).click();
  await page.getByRole("searchbox").pressSequentially("troubleshooting");
  await page.locator(".searchresults-outer a", { hasText: "Troubleshooting" }).first().click();
  await expect(page.locator("main h1")).toHaveText("Troubleshooting");
});

plain("what a visitor downloads is at most 3.8 MB, compressed", () => {
  const names = readdirSync(site).filter((name) => /\.(html|js|zstd)$/.test(name));
  const sizes = names.map((name) => gzipSync(readFileSync(join(site, name))).length);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(3.8e6);
});

test("a link reproduces the run in another browser and on the command line", async ({
  page,
  browser,
}) => {
  await page.getByRole("link", { name: "Library" }).click();
  await page.getByRole("searchbox").fill("lose-the-leader-broker-2-3");
  await expect(page.locator(".library svg")).toHaveCount(1);
  await page.locator(".library a").click();
  await button(page, "+10 s").click();
  await button(page, /^zk-2:/).click();
  await button(page, "Pause").click();
  await expect(page.locator(".history li")).toHaveCount(1);
  await button(page, "+10 s").click();
  const link = await sharedLink(page);
  const fingerprint = /fingerprint=(\w+)/.exec(link)![1];

  const other = await (await browser.newContext({ reducedMotion: "reduce" })).newPage();
  await other.goto(link);
  await expect(other.locator("output")).toHaveText("20.000 s");
  await expect(other.locator(".site > pre")).toHaveCount(0);
  expect(await other.locator(".picture").innerHTML()).toBe(
    await page.locator(".picture").innerHTML(),
  );
  expect(await sharedLink(other)).toBe(link);
  const file = await downloaded(other, () => button(other, "Download the scenario").click());
  expect(JSON.parse(rehearsal(["run", file, "--json"])).fingerprint).toBe(fingerprint);

  await follow(other, new URL(link).hash.replace(/version=[^&]*/, "version=0.1.0"));
  await expect(other.locator(".site > pre")).toContainText("from version 0.1.0");
  await follow(other, new URL(link).hash.replace(fingerprint!, "0123"));
  await expect(other.locator(".site > pre")).toContainText("differs from the one that was shared");
});

test("a dropped Strimzi file is analysed, and is only shared on request", async ({ page }) => {
  const path = join(import.meta.dirname, "strimzi.yaml");
  const secret =
    "---\napiVersion: v1\nkind: Secret\nmetadata: { name: s }\nstringData:\n  password: hunter2\n";
  const text = `${readFileSync(path, "utf8")}\n${secret}`;
  await page.getByRole("link", { name: "Your cluster" }).click();
  const dataTransfer = await page.evaluateHandle((text) => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([text], "kafka.yaml"));
    return transfer;
  }, text);
  await page.locator(".drop").dispatchEvent("drop", { dataTransfer });
  const verdict = await page.frameLocator("iframe").locator("dd").first().innerText();
  expect(rehearsal(["what-if", path]).replace(/\s+/g, " ")).toContain(verdict);

  await page.getByRole("link", { name: "Inject faults manually" }).click();
  await button(page, "Share").click();
  await button(page, "Include my files in the link, with secrets masked").click();
  await expect(page.getByRole("dialog")).toContainText("min.insync.replicas");
  await expect(page.getByRole("dialog")).not.toContainText("hunter2");
  expect(new URL(page.url()).hash).toBe("#run/files");
  await follow(page, new URL(await page.getByRole("textbox", { name: "Link" }).inputValue()).hash);
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await expect(page.locator(".node.brokers").first()).toBeVisible();
  await expect(page.locator(".site > pre")).toHaveCount(0);
});

test("a scenario is shared without the settings that are not simulated", async ({ page }) => {
  const text = String.raw`${SCENARIO}cluster.brokers = 1 # LEAK
[cluster.kafka-config]
num.partitions = 2
sasl.oauthbearer.token.endpoint.url = "https://a/?code=LEAK"
"sasl.jaas.config" = "PlainLoginModule required password=\"LEAK\";"
"ssl.keystore.key" = """
LEAK"""`;
  await follow(page, linkOf(runOf({ files: [{ name: "small.toml", text }] })));
  await button(page, "Share").click();
  await button(page, "Include my files in the link, with secrets masked").click();
  await expect(page.getByRole("textbox", { name: "Link" })).toBeVisible();
  await expect(page.locator("dialog pre").first()).toContainText('"num.partitions" = 2');
  await expect(page.locator("dialog pre").first()).not.toContainText("LEAK");
});

test("files with the same name are paired in order", async ({ page }) => {
  const directory = join(root, "scenarios/clusters/ansible-three");
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
  const files = paths.filter((path) => /(zoo\.cfg|myid)$/.test(path));
  await page.getByRole("link", { name: "Your cluster" }).click();
  await page.locator("input[type=file]").setInputFiles(files.map((path) => join(directory, path)));
  await page.getByRole("link", { name: "Inject faults manually" }).click();
  await button(page, "+10 s").click();
  await expect(page.locator(".gauges")).toContainText("quorum, 3 of 3 up");
});

test("the diagram shows observers and reassigned replicas", async ({ page }) => {
  const openAt = async (name: string, time: number, seed = 1) => {
    const text = readFileSync(join(root, `scenarios/library/${name}.toml`), "utf8");
    const scenario = `seed = ${seed}\n${text}`;
    await follow(page, linkOf(runOf({ scenario }), `t=${time}&`));
    await expect(page.locator("output")).toHaveText(`${time}.000 s`);
  };
  await openAt("observers-do-not-vote", 60);
  await expect(button(page, /observer/)).toHaveCount(2);
  // With this seed, the two partitions end with different leaders.
  await openAt("reassignment-to-a-dead-broker", 88, 2);
  await expect(page.locator(".node.brokers.is-leads")).toHaveCount(2);
  await expect(page.locator(".cluster")).not.toContainText(/stale|acts as/);
});

test("a malicious link runs no script and does not hang the page", async ({ page }) => {
  const attack = "</script><img src=x onerror=alert(1)>";
  page.on("dialog", () => expect("no dialog").toBe("a dialog"));
  for (const [hash, expected] of [
    ["#run/of=%%%", "damaged"],
    [linkOf(" ".repeat(500e6)), "damaged"],
    [
      linkOf({ ...runOf({ scenario: SCENARIO }), forks: Array(1000).fill({ actions: [] }) }),
      "damaged",
    ],
    [linkOf({ ...runOf({ scenario: SCENARIO }), active: "__proto__" }), "damaged"],
    [linkOf(runOf({ scenario: attack })), "<img"],
    [linkOf(runOf({ scenario: SCENARIO }, [[1, { node: [attack, attack] }]])), "<img"],
    [linkOf(runOf({ scenario: SCENARIO }), `seed=${encodeURIComponent(attack)}&`), "invalid seed"],
    [
      linkOf(runOf({ scenario: 'name = "a"\nduration = "1s"\ncluster.from = ["/etc/passwd"]' })),
      "from files",
    ],
    [linkOf(runOf("served")), "needs `rehearsal ui`"],
  ] as const) {
    await follow(page, hash);
    await expect(page.getByRole("alert")).toContainText(expected);
    await follow(page, "#lessons");
    await expect(page.getByRole("alert")).toHaveCount(0);
  }

  const id = "a".repeat(200_000);
  const long = `clients = [{ id = "${id}", write = { path = "/a", every = "1s" } }]`;
  await follow(page, linkOf(runOf({ scenario: SCENARIO + long })));
  await expect(page.locator(".node.clients .title")).toHaveText(/^a+…$/);

  const clients = 'clients = [{ id = "a", write = { path = "/a", every = "1ms" } }]';
  await follow(page, linkOf(runOf({ scenario: SCENARIO.replace("20s", "20h") + clients })));
  await expect.poll(() => page.locator("progress").getAttribute("value")).not.toBeNull();
  await button(page, "Cancel").click();
  await expect(page.getByRole("alert")).toHaveText("Cancelled.");
  await follow(
    page,
    linkOf(runOf({ scenario: `description = "${attack}"\n${SCENARIO}` }), "t=1e99&"),
  );
  await expect(page.locator("output")).toHaveText("20.000 s");
  await expect(page.locator("img")).toHaveCount(0);
});

plain("once loaded, the site works without its server", async ({ page }) => {
  const { url, stop } = await serveSite();
  await page.goto(url);
  await page.evaluate(() => navigator.serviceWorker.ready);
  stop();
  await page.goto(`${url}?again#lesson/quorum/1`);
  await expect(page.locator(".node.is-leads")).toHaveCount(1);
});

plain("the first screen needs only the page, and clicks wait for the rest", async ({ page }) => {
  const { url, stop } = await serveSite();
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route("**/*.zstd", (route) => released.then(() => route.continue()));
  await page.goto(url);
  await button(page, /^zk-1/).click();
  await button(page, /^zk-2/).click();
  const status = page.locator(".first-screen [role=status]");
  await expect(status).toHaveText("Killing zk-1…");
  await expect(page.getByText("Loading the simulator")).toBeVisible();
  expect(await page.evaluate(() => navigator.serviceWorker.getRegistrations())).toEqual([]);
  release();
  await expect(status).toContainText("1 of 3 up");
  stop();
});

plain("a hosted step has a link with a preview, and can be embedded", async ({ page }) => {
  const host = "http://course.test/";
  await page.route(`${host}**`, (route) => {
    const { pathname } = new URL(route.request().url());
    return route.fulfill({ path: join(site, pathname.replace(/\/$/, "/index.html")) });
  });
  const link = `${host}ko/lesson/quorum/#2`;
  await page.goto(link, { waitUntil: "commit" });
  await button(page, "공유").click();
  await expect(page).toHaveURL(`${host}#lesson/quorum/2`);
  await expect(page.getByRole("textbox").first()).toHaveValue(link);
  const html = readFileSync(join(site, "ko/lesson/quorum/index.html"), "utf8");
  expect(html).toContain(`"og:title" content="${await page.locator("h1").textContent()}"`);
  expect(html).toContain('/lesson/quorum/preview.png"');
  const png = readFileSync(join(site, "lesson/quorum/preview.png"));
  expect([png.readUInt32BE(16), png.readUInt32BE(20)]).toEqual([1200, 630]);

  const snippet = await page.getByRole("textbox").last().inputValue();
  const body = `<input autofocus><div style="height: 600px"></div>${snippet}`;
  await page.route("http://blog.test/", (route) =>
    route.fulfill({ contentType: "text/html", body }),
  );
  // Browsers that block third-party cookies also deny storage.
  await page.addInitScript(() => {
    Object.defineProperty(window, "localStorage", {
      get() {
        throw new Error("denied");
      },
    });
  });
  await page.goto("http://blog.test/");
  const frame = page.frameLocator("iframe");
  await expect(frame.locator(".step-views")).toBeVisible();
  await expect(frame.getByRole("link")).toHaveAttribute("href", "?lang=ko#lesson/quorum/2");
  expect(await frame.locator("html").evaluate((html) => html.scrollHeight)).toBe(640);
  await expect(page.locator("input")).toBeFocused();
  expect(await page.evaluate(() => scrollY)).toBe(0);
});
