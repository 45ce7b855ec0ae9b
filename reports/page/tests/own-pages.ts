// Writes the pages that a test needs, once per worker, so that a test can run by itself.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

import { rehearsal } from "../scripts/programs.mjs";

const directory = mkdtempSync(join(tmpdir(), "rehearsal-pages-"));
process.on("exit", () => rmSync(directory, { recursive: true }));

/** Topic `t` rejects writes if either of its brokers fails. */
const small = join(directory, "small.toml");
const topics = `[{ name = "t", replicas = [[1, 2]], min-insync-replicas = 2 }]`;
writeFileSync(small, `cluster = { controllers = 1, brokers = 3, topics = ${topics} }`);

const FAILING = "tests/corpus/failing/committed-record-lost--acknowledged-before-replicated.toml";

/** The command that writes each page, and its exit code. */
const COMMANDS = {
  outage: [["run", "lose-the-leader-broker-2-5", "--seed", "3"], 0],
  loss: [["run", "leader-partitioned-from-zookeeper"], 0],
  "quorum-loss": [["run", "lose-two-of-three-zookeepers-then-a-leader-broker"], 0],
  "what-if": [["what-if", small, "--lose", "any broker", "--seed", "1"], 0],
  gate: [["what-if", small, "--must-survive", "any broker", "--seed", "1"], 1],
  plan: [["plan", "restart", small], 1],
  sweep: [["sweep", FAILING, "--seed", "1"], 1],
} as const;

const written = new Set<string>();

/** The `file:` URL of a page. */
export function pageOf(name: keyof typeof COMMANDS): string {
  const [command, exit] = COMMANDS[name];
  const file = join(directory, `${name}.html`);
  if (!written.has(name)) rehearsal([...command, "--html", file], exit);
  written.add(name);
  return pathToFileURL(file).href;
}
