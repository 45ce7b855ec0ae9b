// For random playground sessions and cursor times, the page agrees with `rehearsal run` on the
// exported scenario. `REHEARSAL_SAMPLE` chooses other sessions.

import { expect, type Page } from "@playwright/test";

import { rehearsal } from "../scripts/programs.mjs";
import type { Action, Fork } from "../src/shared/backend";
import { button, downloaded, testOf } from "./served";
import { lostRecords, openSession } from "./sessions";

const test = testOf("ui");

const SESSIONS = 12;
const FIRST = SESSIONS * (Number(process.env.REHEARSAL_SAMPLE) || 0);
const DURATION = 60;
const EXIT_CODES = { PASS: 0, FAIL: 1, INCONCLUSIVE: 2 };

/** Returns a function that gives numbers in `0..1` (the Lehmer generator of `minstd_rand`). */
function generator(seed: number) {
  let state = (seed % 2_147_483_646) + 1;
  const next = () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  for (let skipped = 0; skipped < 4; skipped++) next();
  return next;
}

function sessionOf(seed: number) {
  const random = generator(seed);
  const pick = <T>(items: T[]) => items[Math.floor(random() * items.length)]!;
  const isKraft = seed % 2 === 0;
  const brokers = ["kafka-1", "kafka-2", "kafka-3"];
  const voters = [1, 2, 3].map((number) => `${isKraft ? "controller" : "zk"}-${number}`);
  const scenario = `name = "session"
duration = "${DURATION}s"
clients = [
  { id = "p1", produce = { topic = "orders", rate = "5/s", acks = "${pick(["1", "all"])}" } },
  { id = "c1", consume = { topic = "orders", group-id = "billing" } },
  ${isKraft ? "" : `{ id = "w1", write = { path = "/app", every = "500ms" } },`}
]
[cluster]
kafka-version = "3.9"
${isKraft ? "controllers" : "zookeeper"} = 3
brokers = 3
topics = [{ name = "orders", replicas = [[1, 2, 3]], min-insync-replicas = 2 }]`;

  const faults: (() => Action[])[] = [
    () => [{ node: [pick(["kill", "pause", "isolate", "power-loss"]), pick(brokers)] }],
    () => [{ node: [pick(["kill", "start", "stop"]), pick([...brokers, ...voters])] }],
    () => voters.slice(1).map((voter) => ({ node: ["kill", voter] })),
    () => [{ node: ["isolate", isKraft ? "c1" : "w1"] }],
    // The leader keeps its clients, and acknowledges what it cannot replicate.
    () => [...brokers.slice(1), ...voters].map((other) => ({ partition: ["kafka-1", other] })),
  ];
  const actions: Fork["actions"] = [];
  for (let at = 5e6 + random() * 10e6; at < 40e6; at += random() * 25e6) {
    for (const action of pick(faults)()) actions.push([Math.floor(at++), action]);
  }
  // In tenths of a second, which a link keeps exactly.
  const times = [0, 1, 2].map(() => Math.floor(100 + random() * 490) / 10).sort((a, b) => a - b);
  return { scenario, actions, times };
}

type Period = { from: number; to: number | null };
const lastsAt = (time: number) => (it: Period) => it.from <= time && time < (it.to ?? Infinity);
const oneLine = (text: string) => text.replace(/\s+/g, " ").trim();

async function expectStatus(page: Page, { impact }: any, time: number) {
  const status = await page.getByRole("heading", { level: 1 }).innerText();
  const unavailable = [
    ...impact.outages.filter(lastsAt(time)).map((it: any) => it.operation),
    ...impact.commit_outages.filter(lastsAt(time)).map((it: any) => `commit(${it.member})`),
  ];
  expect(status.match(/\w+\(\w+\)/g) ?? [], status).toEqual([...new Set(unavailable)].sort());
  const lost = await lostRecords(page);
  expect(status.includes("records were lost"), status).toBe(lost > 0);
  if (unavailable.length + lost > 0) expect(status).not.toContain("No client has an outage");

  const offline = impact.partitions.filter(lastsAt(time)).some((it: any) => {
    return it.partition === "orders-0" && it.state === "offline";
  });
  await expect(button(page, "orders-0 offline: why?")).toHaveCount(Number(offline));
  const leaderless = impact.quorum_outages.some(lastsAt(time));
  await expect(button(page, /^no (ZooKeeper leader|active controller): why/)).toHaveCount(
    Number(leaderless),
  );
  return lost;
}

/** The page has the chain of each diagnosed outage, in the words of the terminal. */
async function expectChains(page: Page, run: any, text: string, time: number) {
  for (const { subject, phases } of run.diagnoses) {
    const outage = run.impact.outages[subject.outage];
    const phase = phases.find(lastsAt(time));
    if (!outage || !phase || outage.symptom === "no-member-reads") continue;
    await button(page, new RegExp(`^${outage.client}: `)).click();
    const clauses = await page.locator(".stuck li").allInnerTexts();
    expect(clauses.length).toBeGreaterThan(0);
    // A client can have a second outage at the same time, such as that of its session.
    const others = run.impact.outages.filter(lastsAt(time));
    if (others.filter((it: any) => it.client === outage.client).length === 1) {
      expect(clauses).toHaveLength(phase.chain.length);
      for (const clause of clauses) expect(text).toContain(clause.replace(/^At .*? s, /, ""));
    }
    await page.locator(".stuck button").click();
  }
}

for (let index = 0; index < SESSIONS; index++) {
  const seed = FIRST + index;
  const tags = index < 2 ? "@both @smoke" : "@both";
  test(`the page agrees with the CLI on session ${seed} ${tags}`, async ({ page }) => {
    const { scenario, actions, times } = sessionOf(seed);
    await openSession(page, scenario, actions, DURATION, seed);
    const shown = oneLine(await page.locator(".status .run-verdict").innerText());
    const lostAtEnd = await lostRecords(page);
    const bars = await page.locator(".lanes :is(.stopped, .unexpected) title").allTextContents();
    await button(page, "Share").click();
    const file = await downloaded(page, () => button(page, "Download the scenario").click());

    const verdict = shown.split(" ")[0] as keyof typeof EXIT_CODES;
    const run = JSON.parse(rehearsal(["run", file, "--json"], EXIT_CODES[verdict]));
    const text = oneLine(rehearsal(["run", file, "--verbose"], EXIT_CODES[verdict]));
    const { outages, commit_outages, lost } = run.impact;
    if (verdict === "PASS") expect(text).toContain(shown.slice("PASS ".length));
    for (const { message } of run.violations.slice(0, 1)) expect(shown).toContain(message);
    const ofUsers = lost.filter((loss: any) => !loss.internal);
    expect(lostAtEnd).toBe(ofUsers.reduce((sum: number, loss: any) => sum + loss.records, 0));
    const starts = [...outages, ...commit_outages].map((it) => Math.floor(it.from * 1e3 + 1e-6));
    const drawn = bars.map((title) => Math.round(parseFloat(title) * 1e3));
    expect(drawn.sort((a, b) => a - b)).toEqual(starts.sort((a, b) => a - b));

    let lostBefore = 0;
    for (const time of times) {
      await openSession(page, scenario, actions, time, seed);
      const lostSoFar = await expectStatus(page, run, time);
      expect(lostSoFar).toBeGreaterThanOrEqual(lostBefore);
      // Nothing can be lost that has not been sent, at five records per second.
      expect(lostSoFar).toBeLessThanOrEqual(
        Math.min(lostAtEnd, 5 * (time - actions[0]![0] / 1e6 + 1)),
      );
      lostBefore = lostSoFar;
      await expectChains(page, run, text, time);
    }
  });
}
