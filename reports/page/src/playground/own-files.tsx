// `rehearsal what-if` for files that are dropped or pasted on the page.

import { signal, useSignal } from "@preact/signals";

import { ask, cancel, type Source } from "../shared/backend";
import { FileInput } from "../shared/file-input";
import { t } from "../shared/language";

export const ownFiles = signal<Source[]>([]);
/** The HTML report rendered by `scenarios/crates/analysis/what-if/src/matrix`. */
const answer = signal<string | undefined>(undefined);

async function setFiles(files: Source[]): Promise<void> {
  cancel();
  ownFiles.value = files;
  answer.value = undefined;
  if (files.length > 0) answer.value = (await ask<{ page: string }>({ "what-if": files }))?.page;
}

/**
 * Adds files, moving duplicate names into numbered directories, so that the second `zoo.cfg` is
 * paired with the second `myid`, and so on.
 */
function add(files: Source[]): void {
  const all = [...ownFiles.value];
  for (const { name, text } of files) {
    let free = name;
    for (let copy = 2; all.some((file) => file.name === free); copy++) free = `${copy}/${name}`;
    all.push({ name: free, text });
  }
  setFiles(all);
}

export function OwnFiles() {
  const pasted = useSignal("");
  const addPasted = () => {
    add([
      {
        name: /^\s*\[cluster\]/m.test(pasted.value) ? "pasted.toml" : "pasted",
        text: pasted.value,
      },
    ]);
    pasted.value = "";
  };
  return (
    <>
      <h1 tabIndex={-1}>{t("site-files-title")}</h1>
      <p class="lead">{t("site-your-files-stay-on")}</p>
      <div class="inputs">
        <FileInput onFiles={add}>
          <b>{t("site-drop-files")}</b>
          <span class="hint">{t("site-docker-compose-strimzi-helm")}</span>
        </FileInput>
        <div>
          <textarea
            aria-label={t("site-or-paste-file")}
            placeholder={t("site-or-paste-file")}
            spellcheck={false}
            value={pasted.value}
            onInput={(event) => (pasted.value = event.currentTarget.value)}
          />
          <button class="button" disabled={!pasted.value.trim()} onClick={addPasted}>
            {t("site-add")}
          </button>
        </div>
      </div>
      <div class="row">
        {ownFiles.value.map((file) => (
          <button
            class="button"
            aria-label={t("site-remove-file", { file: file.name })}
            onClick={() => setFiles(ownFiles.value.filter((other) => other !== file))}
          >
            {file.name} ✕
          </button>
        ))}
        {answer.value && (
          <a class="button primary" href="#run/files">
            {t("site-inject-faults")}
          </a>
        )}
      </div>
      {answer.value && (
        <iframe title={t("site-result")} sandbox="allow-scripts" srcdoc={answer.value} />
      )}
    </>
  );
}
