// Generates the reports that the tests open, using this repository's binary.

import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { rehearsal } from "../scripts/programs.mjs";

const directory = resolve(import.meta.dirname, "../node_modules/.cache/reports");

/** The scenarios, with their exit codes and seeds. */
const REPORTS = {
  // With this seed, the broker that dies is not the controller.
  passing: ["lose-the-leader-broker-2-5", 0, 3],
  failing: ["tests/corpus/failing/committed-record-lost--acknowledged-before-replicated.toml", 1, 1],
  lagging: [resolve(directory, "lagging.toml"), 1, 1],
  large: [resolve(directory, "large.toml"), 0, 1],
} as const;

/** The last in-sync replica loses power. Of its followers, kafka-3 has the shorter log. */
const LAGGING = `name = "lagging"
duration = "120s"
clients = [{ id = "p", produce = { topic = "t", rate = "10/s" } }, { id = "c", consume = { topic = "t" } }]
timeline.steps = [
  { at = "12s", do = "stop", nodes = "kafka-3", for = "18s" },
  { at = "15s", do = "stop", nodes = "kafka-2", for = "15s" },
  { at = "18s", do = "power-loss", nodes = "kafka-1", for = "32s" },
]
[cluster]
controllers = 3
brokers = 3
kafka-version = "3.9"
topics = [{ name = "t", replicas = [[1, 2, 3]], min-insync-replicas = 2 }]`;

/** 40 topics on 12 brokers, with a consumer group. Killing a broker takes one topic offline. */
function largeScenario(): string {
  const topics = [];
  const clients = [`{ id = "worker", consume = { topic = "topic-1", group-id = "billing" } }`];
  for (let number = 0; number < 40; number++) {
    const replicas = number === 0 ? [1] : [0, 1, 2].map((next) => ((number + next) % 12) + 1);
    topics.push(`{ name = "topic-${number}", replicas = [[${replicas}]] }`);
    clients.push(`{ id = "p${number}", produce = { topic = "topic-${number}", rate = "2/s" } }`);
  }
  return `name = "large"
duration = "50s"
cluster = { controllers = 3, brokers = 12, topics = [${topics}] }
clients = [${clients}]
expect.outage = [{ operation = "produce(*)", may-begin = "0s..end" }, { operation = "consume(*)", may-begin = "0s..end" }]
timeline.steps = [{ at = "25s", do = "kill", nodes = "kafka-1" }]`;
}

export function address(report: keyof typeof REPORTS): string {
  return pathToFileURL(resolve(directory, `${report}.html`)).href;
}

export default function makeReports(): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(REPORTS.lagging[0], LAGGING);
  writeFileSync(REPORTS.large[0], largeScenario());
  for (const [name, [scenario, exit, seed]] of Object.entries(REPORTS)) {
    const file = resolve(directory, `${name}.html`);
    rehearsal(["run", scenario, "--seed", `${seed}`, "--html", file, "--force"], exit);
  }
}
