// Builds the page into one file with its code and styles inside, which Rust embeds.

import { readFileSync } from "node:fs";
import { defineConfig, type Plugin } from "vite";

/** It is not part of the code, so that a report can leave it out. */
const KOREAN = ["page", "simulator"]
  .map((name) => readFileSync(`../locales/ko/${name}.ftl`, "utf8"))
  .join("");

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
