// The scenarios that come with the simulator, each a way into the playground.

import { signal, useSignal } from "@preact/signals";

import { contents } from "./contents";
import { t } from "./language";
import { Inline } from "./prose";

/** The timeline of each scenario as SVG. Only the static site has them. */
const pictures = signal<Record<string, string>>({});

async function loadPictures(): Promise<void> {
  const { body } = await fetch("pictures.gzip");
  pictures.value = await new Response(body!.pipeThrough(new DecompressionStream("gzip"))).json();
}

/** Loads the pictures before they are needed, when there may be no network. */
export function prepareLibrary(): void {
  // The library works without them.
  if (contents.simulator) loadPictures().catch(() => {});
}

export function Library() {
  const search = useSignal("");
  const words = search.value.toLowerCase().split(/\s+/);
  const matching = contents.library.filter(({ name, about }) =>
    words.every((word) => `${name} ${about}`.toLowerCase().includes(word)),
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
        {matching.map(({ name, about }) => (
          <li key={name}>
            <a href={`#run/library=${name}`}>
              <b>{name.replace(/(\d)-(\d)/, "$1.$2").replaceAll("-", " ")}</b>
              <small>
                <Inline text={{ en: about.split(/(?<=\.)\s/)[0] }} />
              </small>
              {/* The pictures are ours: the build of the site has drawn them. */}
              <div aria-hidden dangerouslySetInnerHTML={{ __html: pictures.value[name] ?? "" }} />
            </a>
          </li>
        ))}
      </ol>
    </>
  );
}
