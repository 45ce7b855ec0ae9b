import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";

import { root } from "../scripts/programs.mjs";
import { button, DEVICES, downloaded, expectToFit, testOf } from "./served";

const LESSONS = join(root, "scenarios/lessons");

const LEARNERS = [
  {
    language: "English",
    device: "mouse",
    command: ["learn"],
    title: "Why two out of three is a quorum",
    yes: "Yes",
    no: "No",
    count: "1 of 3 for zk-2",
    kill: "Kill",
    mark: "Run to the end and check",
    solved: "Solved!",
    unsolved: "Not yet.",
    again: "Start again",
    all: "Lessons",
    score: "2 of 4 correct",
    save: "Export my answers",
  },
  {
    language: "한국어",
    device: "keyboard",
    command: [],
    title: "3대 중 2대가 쿼럼인 이유",
    yes: "예",
    no: "아니요",
    count: "zk-2: 3표 중 1표",
    kill: "강제 종료",
    mark: "끝까지 실행하고 채점하기",
    solved: "성공!",
    unsolved: "아직 아닙니다.",
    again: "처음부터",
    all: "레슨",
    score: "4개 중 2개 정답",
    save: "내 답안 내보내기",
  },
] as const;

for (const { language, device, command, yes, no, ...texts } of LEARNERS) {
  testOf(...command)(
    `a lesson from prediction to challenge: ${language}, ${device}`,
    async ({ page }) => {
      const press = DEVICES[device];
      if (language !== "English") await press(button(page, language));
      await expect(page.locator(".contents a[href^='#lesson']")).toHaveCount(26);
      await press(page.locator(".contents").getByRole("link", { name: texts.title }));
      const steps = [[], [], [], [], [yes, yes], [yes, no], ["zk-2", "zk-2"], ["1", "2"]];
      for (const [step, [guess, answer]] of steps.entries()) {
        await expect(page.locator(".steps a").nth(step)).toHaveAttribute("aria-current", "step");
        if (guess && answer) {
          await expect(button(page, guess)).toBeEnabled();
          await expect(page.locator(".outcome")).toBeEmpty();
          await expect(page.locator(".transport")).toHaveCount(0);
          await press(button(page, guess));
          await expect(page.locator(".answer b")).toHaveText(answer);
        }
        if (step === 5) await expect(page.locator(".count")).toHaveText(texts.count);
        await press(page.locator(".next.primary"));
      }

      const kill = async (servers: number) => {
        await expect(page.locator(".node.servers")).toHaveCount(5);
        await expect(page.locator(".history li")).toHaveCount(0);
        await page.keyboard.press(">");
        for (let number = 1; number <= servers; number++) {
          await press(button(page, new RegExp(`^zk-${number}:`)));
          await press(button(page, texts.kill));
          await expect(page.locator(".history li")).toHaveCount(number);
        }
        await press(button(page, texts.mark));
      };
      await kill(2);
      await expect(page.getByRole("status").first()).toContainText(texts.unsolved);
      await press(button(page, texts.again));
      await kill(3);
      await expect(page.getByRole("status").first()).toHaveText(texts.solved);

      await press(page.getByRole("link", { name: texts.all, exact: true }));
      await expect(page.locator(".course")).toContainText(texts.score);
      const file = await downloaded(page, () => press(button(page, texts.save)));
      expect(readFileSync(file, "utf8")).toMatch(/"quorum","6",.*,"Yes","No","false"/);
      expect(readFileSync(file, "utf8")).toMatch(/"quorum","7",.*,"zk-2","zk-2","true"/);
    },
  );
}

const test = testOf();

async function openStep(page: Page, address: string): Promise<void> {
  await page.evaluate((hash) => (location.hash = hash), address);
  await expect(page.locator(".key-to-picture")).toBeVisible();
}

test("a message can be stepped through, explained and saved as an image", async ({ page }) => {
  await openStep(page, "#lesson/quorum/4");
  await page.getByRole("slider").fill("0");
  const caption = page.locator("figcaption p");
  while (!(await caption.textContent())!.includes("proposes"))
    await button(page, "Next message").click();
  await expect(page.locator(".count")).toHaveText("1 of 3 acks");
  await page.locator(".message.featured .pill").last().click();
  await expect(caption).toHaveText(/^zk-\d proposes change 3 to zk-\d\. \(PROPOSAL\)$/);
  const file = await downloaded(page, () => button(page, "Save the picture").click());
  expect(readFileSync(file).subarray(1, 4).toString()).toBe("PNG");
  expect(readFileSync(file).length).toBeGreaterThan(20_000);

  await page.getByText("How to read the picture").click();
  await button(page, "Open this run in the playground").click();
  await expect(button(page, /^zk-1:/)).toBeVisible();
});

test("in a split brain, neither side is behind or has lost anything", async ({ page }) => {
  await openStep(page, "#lesson/split-in-half/3");
  await expect(page.locator(".node.is-leads")).toHaveCount(2);
  await expect(page.locator("figure")).not.toContainText(/behind|entries lost/);
});

test("a challenge opens on a healthy cluster", async ({ page }) => {
  await page.evaluate(() => (location.hash = "#lesson/fencing/end"));
  await expect(button(page, /^shop: [1-9]\d* acknowledged/)).toBeVisible();
});

test("a lesson plays automatically in slow motion", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await openStep(page, "#lesson/quorum/1");
  await expect(page.locator(".next.primary")).toBeVisible();
  await expect(page.locator(".node.is-leads")).toHaveCount(1);
});

test("a teacher opens a custom lesson in projector mode", async ({ page }) => {
  const guide = readFileSync(join(root, "docs/how-to/write-a-lesson.md"), "utf8");
  const blocks = [...guide.matchAll(/```toml\n(.*?)```/gs)].map((match) => match[1]!);
  const file = (name: string, text: string) => ({ name, mimeType: "", buffer: Buffer.from(text) });
  const input = page.locator("input[type=file]");
  await input.setInputFiles([file("a.lesson.toml", blocks[1]!)]);
  await expect(page.getByRole("alert")).toContainText("two files");
  await input.setInputFiles([file("a.toml", blocks[0]!), file("a.lesson.toml", blocks[1]!)]);
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("One server is lost");
  await button(page, "Projector").click();
  await expect(page.locator(".next.primary")).toBeVisible();
  await page.keyboard.press("PageDown");
  await expect(button(page, "Yes")).toBeEnabled();
  await page.keyboard.press("PageDown");
  await expect(page.locator(".answer b")).toHaveText("No");
});

testOf("learn")("five servers share the reads, but not the writes", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "reduce" });
  // A read takes two messages. For a write, the leader exchanges three with each follower, and
  // two with the client or with the follower that forwards it.
  for (const [step, counts] of [
    [1, ["67", "67", "67"]],
    [2, ["40", "40", "40", "40", "40"]],
    [3, ["400", "400", "733"]],
    [4, ["360", "360", "360", "360", "1,320"]],
  ] as const) {
    await page.evaluate((hash) => (location.hash = hash), `#lesson/are-five-faster/${step}`);
    await expect(page.locator(".bars td")).toHaveText([...counts]);
  }
});

testOf("learn")("a lesson's grid shows the truncated record", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "reduce" });
  await page.evaluate(() => (location.hash = "#lesson/truncation-needs-epochs/4"));
  const row = page.locator(".log-table tbody", { hasText: "kafka-3" });
  await expect(row.locator(".is-committed")).toHaveCount(4);
  await expect(row.locator(".log-entry").nth(4)).toHaveClass(/is-removed/);
  await expect(page.locator(".node:has(.highlight) .title")).toHaveText(["kafka-3"]);
});

testOf("learn")("the winner of an election is not shown without a quorum", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "reduce" });
  await page.evaluate(() => (location.hash = "#lesson/a-raft-election/3"));
  await expect(page.locator(".node.is-leads")).toHaveCount(1);
  const states = new Set<string>();
  for (let notch = 100; notch <= 200; notch += 2) {
    await page.getByRole("slider").fill(`${notch}`);
    states.add((await page.locator(".gauges p").innerText()).split(/[:,] /)[1]!);
    const leader = page.locator(".node.is-leads");
    if (await leader.count()) expect(await leader.locator(".is-committed").count()).not.toBe(0);
  }
  expect([...states]).toEqual(["no leader", "a new leader is waiting for its followers", "quorum"]);
});

testOf("ui")("the playground's controls change its cluster", async ({ page }) => {
  await page.getByLabel("Brokers").selectOption("2");
  await expect(page.locator(".node.brokers")).toHaveCount(2);
  await expect(page.getByLabel("Replication factor")).toHaveValue("2");
  await page.getByRole("combobox", { name: /^Kafka/ }).selectOption("3.9-zookeeper");
  await page.getByLabel("ZooKeeper servers").selectOption("5");
  await expect(page.locator(".node.servers .title")).toHaveText(Array(5).fill(/^zk-/));
  await expect(page.locator(".node.brokers")).toHaveCount(2);
});

const names = readdirSync(LESSONS).filter((name) => name.endsWith(".lesson.toml"));
testOf("learn")("every lesson fits a phone, with its diagram above the fold", async ({ page }) => {
  await page.setViewportSize({ width: 390, height: 844 });
  await button(page, "한국어").click();
  const lessons = await page
    .locator(".contents a[href^='#lesson']")
    .evaluateAll((all) => all.map((link) => link.getAttribute("href")));
  expect(lessons).toHaveLength(names.length);
  for (const lesson of lessons) {
    await openStep(page, `${lesson}/1`);
    await expect(page.locator(".step-views > *").first()).toBeInViewport();
    await expectToFit(page);
    await page.evaluate((hash) => (location.hash = hash), `${lesson}/end`);
    await expect(page.locator(".challenge")).toBeVisible();
    await expectToFit(page);
  }
});
