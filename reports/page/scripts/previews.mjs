// Link previews. Crawlers see no URL fragment and run no script, so each lesson and puzzle gets a
// small page with Open Graph tags, which forwards a browser to the site. To look at the previews of
// any running server: `node scripts/previews.mjs URL DIRECTORY [NAME...]`.

import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { FluentBundle, FluentResource } from "@fluent/bundle";

import { root, startBrowser } from "./programs.mjs";

const SIZE = { width: 1200, height: 630 };
/** Previews are displayed small, so their text is enlarged. */
const SCALE = 1.25;
/** The directories must match `addressOf` in `src/playground/share.tsx`. */
const LANGUAGES = {
  en: { directory: "", locale: "en_GB" },
  ko: { directory: "ko/", locale: "ko_KR" },
};
/** The site's public address. Most crawlers ignore an image whose URL is relative. */
const SITE_URL = process.env.SITE_URL && process.env.SITE_URL.replace(/\/?$/, "/");

function escape(text) {
  return text.trim().replace(/[&<>"]/g, (letter) => `&#${letter.charCodeAt(0)};`);
}

function message(language, id) {
  const bundle = new FluentBundle(language);
  for (const file of globSync(join(root, `reports/locales/${language}/*.ftl`))) {
    bundle.addResource(new FluentResource(readFileSync(file, "utf8")));
  }
  return bundle.formatPattern(bundle.getMessage(id).value);
}

/** The title and tags of the page for `route`, such as `lesson/quorum/`. */
export function headOf(route, language, title = message(language, "first-title")) {
  const { directory, locale } = LANGUAGES[language];
  const path = directory + route;
  const image = `${route}preview.png`;
  const description = message(language, "first-sentence");
  const properties = {
    type: "website",
    site_name: "rehearsal",
    locale,
    title,
    description,
    image: SITE_URL ? SITE_URL + image : posix.relative(path, image),
    "image:width": String(SIZE.width),
    "image:height": String(SIZE.height),
  };
  if (SITE_URL) properties.url = SITE_URL + path;
  return [
    `<title>${escape(title)} · rehearsal</title>`,
    `<meta name="description" content="${escape(description)}">`,
    `<meta name="twitter:card" content="summary_large_image">`,
    ...Object.entries(properties).map(
      ([name, text]) => `<meta property="og:${name}" content="${escape(text)}">`,
    ),
  ].join("\n");
}

/** Forwards `ko/lesson/quorum/#3` to `?lang=ko#lesson/quorum/3`. */
function forwardingPage(route, language, title) {
  const top = posix.relative(LANGUAGES[language].directory + route, "");
  return `<!doctype html>
<html lang="${language}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
${headOf(route, language, title)}
</head>
<body>
<a href="${top}/?lang=${language}#${escape(route)}">${escape(title)}</a>
<script>location.replace(document.links[0].href + location.hash.slice(1))</script>
</body>
</html>
`;
}

/** Runs in the page: scales `element` to fill the window, and covers everything else. */
async function fillWindow(element) {
  const MARGIN = 40;
  const style = document.head.appendChild(document.createElement("style"));
  style.textContent = "figcaption, .transport, h1 { display: none !important }";
  // A diagram is measured in one frame, and scaled in the next.
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  const cover = document.createElement("div");
  cover.style = "position: fixed; inset: 0; z-index: 9; background: var(--page)";
  const { width, height } = element.getBoundingClientRect();
  element.after(cover);
  element.style = `position: fixed; z-index: 10; top: 50%; left: 50%; translate: -50% -50%;
    width: ${width}px; height: ${height}px; margin: 0; border: 0`;
  element.style.scale = Math.min((innerWidth - MARGIN) / width, (innerHeight - MARGIN) / height);
}

async function photograph(page, selector, directory) {
  await page.locator(selector).first().evaluate(fillWindow);
  await page.screenshot({ path: join(directory, "preview.png") });
}

/** Writes the previews of the site at `url`: all of them, unless `names` selects some. */
export async function writePreviews(url, output, names = []) {
  const browser = await startBrowser();
  const page = await browser.newPage({
    viewport: { width: SIZE.width / SCALE, height: SIZE.height / SCALE },
    deviceScaleFactor: SCALE,
    locale: "en-GB",
    reducedMotion: "reduce",
    serviceWorkers: "block",
  });
  page.setDefaultTimeout(300_000);
  await page.goto(`${url}#lessons`);
  await photograph(page, ".first-screen:has(.picture)", output);

  const { site } = JSON.parse(await page.locator("#data").textContent());
  for (const [kind, entries] of Object.entries({ lesson: site.lessons, puzzle: site.puzzles })) {
    for (const { name, title } of entries) {
      if (names.length > 0 && !names.includes(name)) continue;
      const route = `${kind}/${name}/`;
      for (const [language, { directory }] of Object.entries(LANGUAGES)) {
        const html = forwardingPage(route, language, title[language] ?? title.en);
        mkdirSync(join(output, directory, route), { recursive: true });
        writeFileSync(join(output, directory, route, "index.html"), html);
      }
      // A change of the fragment alone would not reload the page.
      await page.goto("about:blank");
      await page.goto(kind === "lesson" ? `${url}#embed/${name}` : `${url}#puzzle/${name}`);
      await photograph(page, kind === "lesson" ? ".step-views" : "figure", join(output, route));
    }
  }
  await browser.close();
}

if (process.argv[1] === import.meta.filename) {
  const [url, output, ...names] = process.argv.slice(2);
  await writePreviews(url, output, names);
}
