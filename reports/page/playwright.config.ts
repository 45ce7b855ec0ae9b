// The tests run in the locally installed Chromium. None of them depends on machine speed: with
// reduced motion, simulated time advances only when a test advances it.

import { defineConfig } from "@playwright/test";

import { launchOptions } from "./scripts/programs.mjs";

export default defineConfig({
  testDir: "tests",
  outputDir: "node_modules/.cache/tests",
  globalSetup: "./tests/make-reports.ts",
  fullyParallel: true,
  // Only a failing test reaches these timeouts.
  timeout: 300_000,
  expect: { timeout: 60_000 },
  projects: [{ name: "served" }, { name: "site", grep: /@both/ }],
  use: { launchOptions, contextOptions: { reducedMotion: "reduce" } },
});
