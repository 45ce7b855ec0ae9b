// Builds the static site into `target/site`, or into the folder that is given. Rust needs the target
// `wasm32-unknown-unknown`. `fingerprints.json` beside the folder has those of the library with seed
// 1, as the site's simulator computes them.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import zopfli from "@gfx/zopfli";

import { simulate } from "../src/simulator.js";

const root = resolve(import.meta.dirname, "../../..");
const target = resolve(root, process.env.CARGO_TARGET_DIR ?? "target");
const site = resolve(process.argv[2] ?? join(root, "target/site"));

const build = "build --profile browser --target wasm32-unknown-unknown -p rehearsal-browser";
execFileSync("cargo", build.split(" "), { cwd: root, stdio: "inherit" });
const wasm = readFileSync(join(target, "wasm32-unknown-unknown/browser/rehearsal_browser.wasm"));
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

const lessonFiles = filesOf("lessons");
const lessons = lessonFiles.flatMap((lesson) => {
  const scenario = lessonFiles.find(({ name }) => name === lesson.name.replace(".lesson.", "."));
  return scenario === lesson ? [] : [{ lesson, scenario }];
});
const simulator = `simulator-${createHash("sha256").update(wasm).digest("hex").slice(0, 12)}.gzip`;
const contents = { lessons, library: library.map(({ text }) => text), simulator };

const files = {
  "index.html": (await ask({ site: contents })).page,
  // Zopfli takes up to a minute, and its gzip output is 4 % smaller than that of zlib.
  [simulator]: await zopfli.gzipAsync(wasm, { numiterations: 1 }),
  "pictures.gzip": gzipSync(JSON.stringify(pictures), { level: 9 }),
};
const offline = readFileSync(join(import.meta.dirname, "offline.js"), "utf8");
const cached = Object.keys(files).map((name) => name.replace("index.html", "./"));
// A browser only installs a service worker whose text has changed.
const stamp = createHash("sha256").update(files["index.html"]).digest("hex");
files["offline.js"] = `${offline.replace("[]", JSON.stringify(cached))}// ${stamp}\n`;

mkdirSync(site, { recursive: true });
for (const [name, content] of Object.entries(files)) writeFileSync(join(site, name), content);
writeFileSync(join(site, "../fingerprints.json"), JSON.stringify(fingerprints));
const bytes = Object.values(files).reduce((sum, content) => sum + gzipSync(content).length, 0);
console.log(`\r${site}: ${(bytes / 1e6).toFixed(2)} MB, compressed. Any file server can serve it.`);

const docs = [join(import.meta.dirname, "docs.mjs"), join(site, "docs")];
execFileSync(process.execPath, docs, { stdio: "inherit" });
