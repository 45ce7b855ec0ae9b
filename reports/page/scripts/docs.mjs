// Builds the documentation with search into `target/site/docs`, or into the given directory. Needs
// mdBook on the PATH. `docs/README.md` defines the table of contents. Files outside of `docs` are
// included below `repository/` if a page links to them.

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, posix, resolve } from "node:path";

const root = resolve(import.meta.dirname, "../../..");
const book = join(root, "target/book");
const output = resolve(process.argv[2] ?? join(root, "target/site/docs"));

const INDEX = "docs/README.md";
/** A Markdown link to a local file: its text, path and optional anchor. */
const LINK = /\[([^\]]*)\]\((?![a-z]+:)([^)#]+)(#[^)]*)?\)/g;

/** The path of a repository file within the book. */
function bookPath(file) {
  const path = file.startsWith("docs/") ? file.slice("docs/".length) : `repository/${file}`;
  return path.replace(/README\.md$/, "index.md");
}

const read = (file) => readFileSync(join(root, file), "utf8");
const targetOf = (page, link) => posix.join(posix.dirname(page), link);

rmSync(book, { recursive: true, force: true });
// Iteration also visits the files that are added during it.
const files = new Set([INDEX]);
for (const file of files) {
  const destination = join(book, "src", bookPath(file));
  mkdirSync(dirname(destination), { recursive: true });
  if (!file.endsWith(".md")) {
    cpSync(join(root, file), destination);
    continue;
  }
  const page = read(file).replace(LINK, (_, text, link, anchor = "") => {
    const target = targetOf(file, link);
    if (statSync(join(root, target)).isDirectory()) return text;
    files.add(target);
    return `[${text}](${posix.relative(posix.dirname(bookPath(file)), bookPath(target))}${anchor})`;
  });
  writeFileSync(destination, page);
}

const unlisted = new Set([...files].filter((file) => file.endsWith(".md") && file !== INDEX));
const entry = (file, title = /^# (.*)/m.exec(read(file))[1]) => {
  unlisted.delete(file);
  return `- [${title}](${bookPath(file)})`;
};
const summary = ["# Summary", "", "[Overview](index.md)"];
for (const line of read(INDEX).split("\n")) {
  const [, title, link] = /^- \[([^\]]*)\]\(([^)]*)\)/.exec(line) ?? [];
  if (line.startsWith("## ")) summary.push("", line.slice(1), "");
  if (!link) continue;
  const file = targetOf(INDEX, link);
  summary.push(entry(file, title));
  if (!file.endsWith("/README.md")) continue;
  const subpages = [...unlisted].filter((page) => dirname(page) === dirname(file));
  summary.push(...subpages.map((page) => `  ${entry(page)}`));
}
summary.push("", "# Project", "", ...[...unlisted].map((file) => entry(file)));
writeFileSync(join(book, "src/SUMMARY.md"), `${summary.join("\n")}\n`);

const settings = `[book]
title = "rehearsal"

[build]
create-missing = false
use-default-preprocessors = false

[output.html]
no-section-label = true
smart-punctuation = false
fold = { enable = true, level = 0 }
playground = { runnable = false }
print = { enable = false }
`;
writeFileSync(join(book, "book.toml"), settings);
execFileSync("mdbook", ["build", book, "--dest-dir", output], { stdio: "inherit" });
