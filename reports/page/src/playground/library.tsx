// Lists the built-in scenarios. Each one opens in the playground.

import { signal, useSignal } from "@preact/signals";

import { contents } from "../shared/contents";
import { t } from "../shared/language";
import { Inline } from "../shared/prose";

/** SVG timeline thumbnails, keyed by scenario name. Available only on the static site. */
export const pictures = signal<Record<string, string>>({});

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
      <p role="status" class="hint">
        {matching.length === 0 && t("site-no-scenario-matches")}
      </p>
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
