// Lists the built-in scenarios. Each one opens in the playground.

import { signal, useSignal } from "@preact/signals";

import { contents } from "./contents";
import { t } from "./language";
import { Inline } from "./prose";

/** SVG timeline thumbnails, keyed by scenario name. Available only on the static site. */
const pictures = signal<Record<string, string>>({});

async function loadPictures(): Promise<void> {
  const { body } = await fetch("pictures.gzip");
  pictures.value = await new Response(body!.pipeThrough(new DecompressionStream("gzip"))).json();
}

/** Preloads the thumbnails, because the network may be unavailable by the time they are needed. */
export function prepareLibrary(): void {
  // The thumbnails are optional, so errors are ignored.
  if (contents.simulator) loadPictures().catch(() => {});
}

export function Library() {
  const search = useSignal("");
  const words = search.value.toLowerCase().split(/\s+/);
  const matching = contents.library.filter(({ name, description }) =>
    words.every((word) => `${name} ${description}`.toLowerCase().includes(word)),
  );
  return (
    <>
      <h1 tabIndex={-1}>{t("site-what-can-happen-cluster")}</h1>
      <p class="lead">{t("site-library-hint")}</p>
      <input
        type="search"
        placeholder={t("events-search")}
        aria-label={t("events-search")}
        onInput={(event) => (search.value = event.currentTarget.value)}
      />
      <ol class="contents library" lang="en">
        {matching.map(({ name, description }) => (
          <li key={name}>
            <a href={`#run/library=${name}`}>
              <b>{name.replace(/(\d)-(\d)/, "$1.$2").replaceAll("-", " ")}</b>
              <small>
                <Inline text={{ en: description.split(/(?<=\.)\s/)[0] }} />
              </small>
              {/* This HTML is trusted: the site build generated it. */}
              <div aria-hidden dangerouslySetInnerHTML={{ __html: pictures.value[name] ?? "" }} />
            </a>
          </li>
        ))}
      </ol>
    </>
  );
}
