// Builds the UI into a single HTML file with inline scripts and styles, which the Rust code embeds.

import { globSync, readFileSync } from "node:fs";
import { FluentResource } from "@fluent/bundle";
import { defineConfig, type Plugin } from "vite";

/** Reads and validates a language's catalogues. Fluent would silently skip a malformed message. */
function checkedCatalogue(language: string): string {
  const files = globSync(`../locales/${language}/*.ftl`).sort();
  const text = files.map((file) => readFileSync(file, "utf8")).join("");
  const parsed = new Set(new FluentResource(text).body.map(({ id }) => id));
  const malformed = text.match(/^[\w-]+(?= =)/gm)!.filter((id) => !parsed.has(id));
  if (malformed.length > 0) throw new Error(`malformed in locales/${language}: ${malformed}`);
  return text;
}

checkedCatalogue("en");
// These catalogues are kept out of the script bundle so that a report can omit their texts.
const SIMULATOR = readFileSync("../locales/en/simulator.ftl", "utf8");
const KOREAN = checkedCatalogue("ko");

const oneFile: Plugin = {
  name: "one-file",
  enforce: "post",
  generateBundle(_, bundle) {
    let [code, styles] = ["", ""];
    for (const [name, file] of Object.entries(bundle)) {
      if (file.type === "chunk") code += file.code;
      else if (name.endsWith(".css")) styles += file.source;
      else continue;
      delete bundle[name];
    }
    for (const file of Object.values(bundle)) {
      if (file.type !== "asset") continue;
      file.source = String(file.source)
        .replace(/\s*<script type="module"[^>]*><\/script>/, "")
        .replace(/\s*<link rel="stylesheet"[^>]*>/, "")
        .replace("{simulator}", () => SIMULATOR)
        .replace("{korean}", () => KOREAN)
        .replace("</head>", () => `<style>${styles.trim()}</style>\n</head>`)
        .replace("</body>", () => `<script type="module">${code.trim()}</script>\n</body>`);
    }
  },
};

export default defineConfig({
  plugins: [oneFile],
  build: {
    outDir: "../render/src/html",
    emptyOutDir: false,
    rollupOptions: { input: "page.html" },
  },
});
