// Whatever the simulator tells in a lesson or in the library has its Korean.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "@playwright/test";

import { root, serve } from "../scripts/programs.mjs";
import { translatorOf } from "../src/korean-events";

/** Two English words in a row. A single one may be a name. */
const ENGLISH = /(?<!\S)[A-Z]?[a-z]+ [a-z]+\b(?![-_/=])/;

const read = (path: string) => readFileSync(join(root, path), "utf8");

function filesOf(folder: string, ending: string) {
  const names = readdirSync(join(root, folder)).filter((name) => name.endsWith(ending));
  return names.map((name) => ({ name, text: read(`${folder}/${name}`) }));
}

test("events and their reasons are complete in Korean", async () => {
  const { url, stop } = await serve(["learn"]);
  const ask = async (request: unknown) => {
    const body = JSON.stringify(request);
    const answer = await (
      await fetch(url.replace(/\/?$/, "/ask"), { method: "POST", body })
    ).json();
    expect(answer.error).toBeUndefined();
    return answer;
  };
  const texts = new Set<string>();
  const collect = async (request: unknown) =>
    (await ask(request)).report.story.events.texts.forEach((text: string) => texts.add(text));

  for (const file of filesOf("scenarios/lessons", ".lesson.toml")) {
    const name = file.name.replace(".lesson", "");
    const lesson = { lesson: file, scenario: { name, text: read(`scenarios/lessons/${name}`) } };
    const steps: { variant: string | null }[] = (await ask({ lesson })).steps;
    for (const variant of new Set(steps.map((step) => step.variant))) {
      await collect({ scenes: { lesson, variant } });
    }
  }
  for (const { text } of filesOf("scenarios/library", ".toml")) {
    const fork = { extra_minutes: 0, actions: [] };
    await collect({ run: { subject: { scenario: text }, seed: "1", fork, traffic_from: 1e15 } });
  }
  stop();

  const toKorean = translatorOf(read("reports/page/src/korean-events.txt"));
  const translated = [...texts].map((text) => toKorean(text).replace(/`[^`]*`/g, ""));
  expect(texts.size).toBeGreaterThan(1000);
  expect(translated.filter((text) => ENGLISH.test(text))).toEqual([]);
});
