// Opens each kind of page in Firefox: `node tests/firefox.mjs`. Playwright only drives its own
// patched Firefox, so this speaks WebDriver BiDi, which needs no driver program.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { serve } from "../scripts/programs.mjs";
import { pageOf } from "./own-pages.ts";

/** Only a failing test reaches this timeout, in ms. */
const TIMEOUT = Number(process.env.WAIT ?? 120_000);
const POLL_INTERVAL = 100;

const profile = mkdtempSync(join(tmpdir(), "rehearsal-firefox-"));
// With reduced motion, time advances only when a test advances it. Without DNS, Firefox cannot
// reach its own online services.
writeFileSync(
  join(profile, "user.js"),
  'user_pref("ui.prefersReducedMotion", 1);\nuser_pref("network.dns.disabled", true);\n',
);
const options = ["--headless", "--no-remote", "--profile", profile, "--remote-debugging-port", "0"];
const firefox = spawn(process.env.FIREFOX ?? "firefox-esr", options, {
  stdio: ["ignore", "ignore", "pipe"],
});
process.on("exit", () => firefox.kill());

async function connect() {
  for await (const line of createInterface(firefox.stderr)) {
    const address = /WebDriver BiDi listening on (\S+)/.exec(line)?.[1];
    if (!address) continue;
    const socket = new WebSocket(`${address}/session`);
    await once(socket, "open");
    return socket;
  }
  throw new Error("Firefox has ended without starting WebDriver");
}

const socket = await connect();
firefox.stderr.resume();
const requests = [];
const pageErrors = [];
socket.addEventListener("message", ({ data }) => {
  const { id, type, params, result, message } = JSON.parse(data);
  if (type === "success") requests[id].resolve(result);
  else if (type === "error") requests[id].reject(new Error(message));
  else if (params.type === "javascript" && params.level === "error") pageErrors.push(params.text);
});

function send(method, params) {
  const request = Promise.withResolvers();
  socket.send(JSON.stringify({ id: requests.push(request) - 1, method, params }));
  return request.promise;
}

/** Calls `attempt` until it returns something. */
async function waitFor(what, attempt) {
  for (const deadline = Date.now() + TIMEOUT; Date.now() < deadline; await sleep(POLL_INTERVAL)) {
    const found = await attempt();
    if (found) return found;
  }
  throw new Error(`there is no ${what}`);
}

/** Runs in the page. Returns the first visible match, after scrolling to it. */
function visibleElement(selector, text) {
  const found = [...document.querySelectorAll(selector)].find(
    (element) => element.textContent.includes(text) && element.getBoundingClientRect().width > 0,
  );
  found?.scrollIntoView({ block: "center" });
  return found;
}

/** The actions on a tab or a frame. */
function pageIn(context) {
  const find = (selector, text = "") =>
    waitFor(`${selector} with "${text}"`, async () => {
      const { result } = await send("script.callFunction", {
        functionDeclaration: String(visibleElement),
        arguments: [selector, text].map((value) => ({ type: "string", value })),
        target: { context },
        awaitPromise: false,
      });
      return result?.sharedId;
    });
  const click = async (selector, text) => {
    const origin = { type: "element", element: { sharedId: await find(selector, text) } };
    const actions = [
      { type: "pointerMove", x: 0, y: 0, origin },
      { type: "pointerDown", button: 0 },
      { type: "pointerUp", button: 0 },
    ];
    const mouse = { type: "pointer", id: "mouse", actions };
    await send("input.performActions", { context, actions: [mouse] });
  };
  const frame = () =>
    waitFor("frame", async () => {
      const { contexts } = await send("browsingContext.getTree", { root: context });
      const loaded = contexts[0].children.find(({ url }) => url === "about:srcdoc");
      return loaded && pageIn(loaded.context);
    });
  return { find, click, frame };
}

await send("session.new", { capabilities: {} });
await send("session.subscribe", { events: ["log.entryAdded"] });
const server = await serve(["learn"]);
after(async () => {
  server.stop();
  socket.close();
  firefox.kill();
  await once(firefox, "exit");
  rmSync(profile, { recursive: true, maxRetries: 10 });
});

/** Declares a test that opens a page in a new tab. It fails if the page throws an error. */
function testPage(name, address, steps) {
  test(name, async () => {
    const { context } = await send("browsingContext.create", { type: "tab" });
    await send("browsingContext.setViewport", { context, viewport: { width: 1366, height: 650 } });
    await send("browsingContext.navigate", { context, url: address, wait: "complete" });
    await steps(pageIn(context));
    await send("browsingContext.close", { context });
    // Firefox asks for an icon by itself, which the content security policy blocks.
    const errors = pageErrors.splice(0).filter((error) => !error.includes("favicon.ico"));
    assert.deepEqual(errors, []);
  });
}

testPage("a report", pageOf("outage"), async ({ find, click }) => {
  await find(".verdict", "Passed");
  await click('.summary a[href^="#t="]', "unavailable");
  await find(".node.is-down");
  for (const [tab, content] of [
    ["Metrics", ".chart canvas"],
    ["Logs", ".events .event"],
    ["Requests", ".requests .event"],
    ["Replicas", ".log-table"],
    ["Sequence", ".sequence"],
  ]) {
    await click(".tabs > nav button", tab);
    await find(content);
  }
});

testPage("the cells of what-if", pageOf("what-if"), async ({ click, frame }) => {
  for (const [row, result] of [
    [2, "DOWN"],
    [3, "Recovers"],
  ]) {
    await click(`tr:nth-child(${row}) td button`);
    const run = await frame();
    await run.find(".verdict", result);
    await run.find(".timeline .cursor");
    await click("dialog > button", "Close");
  }
});

testPage("the playground", `${server.url}#run/`, async ({ find, click }) => {
  await click("button", "+10 s");
  await click(".node[role=button]", "kafka-1");
  await click("button", "Kill");
  await find(".node.is-down", "kafka-1");
  await find(".history li", "kafka-1");
});

testPage("a lesson", `${server.url}#lesson/quorum/6`, async ({ find, click }) => {
  await find(".node", "zk-1");
  await click(".question .button", "Yes");
  await find(".outcome .answer");
});

testPage("a puzzle", `${server.url}#puzzle/stale-read`, async ({ find, click }) => {
  await click("button", "+1 s");
  await click(".node[role=button]", "zk-1");
  await click("button", "Kill");
  await find(".puzzle-task > ol > li");
  await click("button", "Check");
  await find(".puzzle-task [role=status]", "Not yet");
});
