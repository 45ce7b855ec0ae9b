// Makes the reports that the tests open, with the program of this repository.

import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { rehearsal } from "../scripts/programs.mjs";

const folder = resolve(import.meta.dirname, "../node_modules/.cache/reports");

/** The scenarios, with the exit codes that they end with. */
const REPORTS = {
  passing: ["lose-the-leader-broker", 0],
  failing: ["scenarios/failing/committed-record-lost--acknowledged-before-replicated.toml", 1],
} as const;

export function address(report: keyof typeof REPORTS): string {
  return pathToFileURL(resolve(folder, `${report}.html`)).href;
}

export default function makeReports(): void {
  mkdirSync(folder, { recursive: true });
  for (const [name, [scenario, exit]] of Object.entries(REPORTS)) {
    const file = resolve(folder, `${name}.html`);
    rehearsal(["run", scenario, "--seed", "1", "--html", file], exit);
  }
}
