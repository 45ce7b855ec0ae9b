// Writes the static site, except for its documentation and previews, from a compiled simulator:
// `node scripts/assemble-site.mjs WASM DIRECTORY`. Beside the directory, `fingerprints.json` gets
// the fingerprints of the library with seed 1, as that simulator computes them.

import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { constants, gzipSync, zstdCompressSync } from "node:zlib";
import binaryen from "binaryen";

import { simulate } from "../src/shared/simulator.js";
import { headOf } from "./previews.mjs";
import { root } from "./programs.mjs";

/** The data that `Backend::page` embeds. It contains no `<`. */
const DATA = /(?<=<script type="application\/json" id="data">)[^<]+/;

/** Removes the linker's padding, and the copies of generic functions that each crate has. */
function compact(bytes) {
  const module = binaryen.readBinary(bytes);
  const { BulkMemory, BulkMemoryOpt, NontrappingFPToInt, SignExt } = binaryen.Features;
  module.setFeatures(BulkMemory | BulkMemoryOpt | NontrappingFPToInt | SignExt);
  module.runPasses([
    "duplicate-function-elimination",
    "reorder-locals",
    "merge-similar-functions",
    "remove-unused-module-elements",
  ]);
  return module.emitBinary();
}

function compress(content) {
  return zstdCompressSync(content, { params: { [constants.ZSTD_c_compressionLevel]: 19 } });
}

const wasm = compact(readFileSync(process.argv[2]));
const site = resolve(process.argv[3]);
const module = await WebAssembly.compile(wasm);

async function ask(request) {
  const answer = JSON.parse(await simulate(module, JSON.stringify(request)));
  if (answer.error) throw new Error(answer.error);
  return answer;
}

function filesOf(collection) {
  const folder = join(root, "scenarios", collection);
  const names = readdirSync(folder).filter((name) => name.endsWith(".toml"));
  return names.sort().map((name) => ({ name, text: readFileSync(join(folder, name), "utf8") }));
}

const library = filesOf("library");
const [pictures, fingerprints] = [{}, {}];
for (const [index, file] of library.entries()) {
  if (process.stderr.isTTY) process.stderr.write(`\rlibrary: ${index + 1} of ${library.length}`);
  const name = file.name.replace(".toml", "");
  const { picture, fingerprint } = await ask({ picture: file.text });
  [pictures[name], fingerprints[name]] = [picture, fingerprint];
}

/** Pairs each `NAME.KIND.toml` with its scenario. */
function sourcesOf(kind) {
  const files = filesOf(`${kind}s`);
  return files.flatMap((lesson) => {
    const scenario = files.find(({ name }) => name === lesson.name.replace(`.${kind}.`, "."));
    return scenario === lesson ? [] : [{ lesson, scenario }];
  });
}

/** A name that changes with the content, so that a page never gets another version's file. */
function hashedName(stem, content) {
  return `${stem}-${createHash("sha256").update(content).digest("hex").slice(0, 12)}.zstd`;
}

/** The fault-free run that the first screen plays while the simulator loads. */
async function firstRun() {
  const scenario = readFileSync(join(root, "reports/page/src/course/first-screen.toml"), "utf8");
  const fork = { extra_minutes: 0, actions: [] };
  const run = await ask({ run: { subject: { scenario }, fork, traffic_from: 0 } });
  return { ...run, report: { ...run.report, metrics: null, requests: null } };
}

const simulator = hashedName("simulator", wasm);
const { page } = await ask({
  site: {
    lessons: sourcesOf("lesson"),
    puzzles: sourcesOf("puzzle"),
    library: library.map(({ text }) => text),
    simulator,
  },
});

// The page keeps only what the first screen needs. `src/site/static-site.ts` loads the rest.
const contents = JSON.parse(DATA.exec(page)[0]).site;
const sources = JSON.stringify(contents);
const withoutSource = (entry) => ({ ...entry, source: undefined });
const inPage = {
  ...contents,
  lessons: contents.lessons.map(withoutSource),
  puzzles: contents.puzzles.map(withoutSource),
  library: [],
  sources: hashedName("sources", sources),
  first_run: await firstRun(),
};

const files = {
  "index.html": page
    .replace(/<title>.*?<\/title>/, () => headOf("", "en"))
    .replace(DATA, () => JSON.stringify({ site: inPage }).replaceAll("<", "\\u003c")),
  [inPage.sources]: compress(sources),
  [simulator]: compress(wasm),
  "pictures.zstd": compress(JSON.stringify(pictures)),
};
const offline = readFileSync(join(import.meta.dirname, "offline.js"), "utf8");
const cached = Object.keys(files).map((name) => name.replace("index.html", "./"));
// A browser only installs a service worker whose text has changed.
const stamp = createHash("sha256").update(files["index.html"]).digest("hex");
files["offline.js"] = `${offline.replace("[]", JSON.stringify(cached))}// ${stamp}\n`;

mkdirSync(site, { recursive: true });
const isFromEarlierBuild = (name) => /^(simulator|sources)-[0-9a-f]{12}\.\w+$/.test(name);
for (const name of readdirSync(site).filter(isFromEarlierBuild)) rmSync(join(site, name));
for (const [name, content] of Object.entries(files)) writeFileSync(join(site, name), content);
writeFileSync(join(site, "../fingerprints.json"), JSON.stringify(fingerprints));
const bytes = Object.values(files).reduce((sum, content) => sum + gzipSync(content).length, 0);
console.log(`\r${site}: ${(bytes / 1e6).toFixed(2)} MB, compressed. Any file server can serve it.`);
