// `rehearsal what-if` for files that are dropped or pasted on the page.

import { signal, useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";

import { ask, cancel, problem, type Source } from "../shared/backend";
import { FileInput } from "../shared/file-input";
import { t } from "../shared/language";
import { hasActions } from "./forks";
import { areAddedAgain, isRestored, keepFiles, kept, originals, replaceFiles } from "./kept-files";

/** Mirrors `Finding` in `inspect.rs`. */
interface Finding {
  rule: string;
  severity: "error" | "warning" | "information";
  location: { path: string; line: number };
  message: string;
  help: string;
}

interface Analysis {
  findings: Finding[];
  /** The names of the files that were not read. */
  unrelated: string[];
  /** The HTML report of `what-if`. There is none if the files have errors. */
  page?: string;
}

const analysis = signal<Analysis | undefined>(undefined);
/** The files that the last drop has replaced, and all files as they would be with both versions. */
const replaced = signal<{ names: string[]; both: Source[] } | undefined>(undefined);

async function analyse(): Promise<void> {
  const files = originals.value;
  if (files.length === 0 || analysis.value) return;
  await keepFiles();
  const isWanted = files === originals.value && location.hash === "#files";
  if (isWanted) analysis.value = await ask<Analysis>({ "what-if": files });
}

/** Returns false if the user prefers to keep the runs of the earlier files. */
function setFiles(files: Source[]): boolean {
  const losesRuns = hasActions(kept.value.runs?.forks ?? []) && !areAddedAgain(files);
  if (losesRuns && !confirm(t("site-discard-runs"))) return false;
  cancel();
  problem.value = "";
  analysis.value = replaced.value = undefined;
  replaceFiles(files);
  analyse();
  return true;
}

/**
 * Appends files, moving duplicate names into numbered directories, so that the second `zoo.cfg` is
 * paired with the second `myid`, and so on.
 */
function appended(earlier: Source[], files: Source[]): Source[] {
  const all = [...earlier];
  for (const { name, text } of files) {
    let free = name;
    for (let copy = 2; all.some((file) => file.name === free); copy++) free = `${copy}/${name}`;
    all.push({ name: free, text });
  }
  return all;
}

/** A file that has the name of an earlier one is taken as its correction. */
function addOrReplace(files: Source[]): void {
  const earlier = originals.value;
  // A map keeps the position of a replaced entry, and the order of Compose files matters.
  const all = new Map([...earlier, ...appended([], files)].map((file) => [file.name, file]));
  const names = earlier.filter((file) => all.get(file.name) !== file).map((file) => file.name);
  if (setFiles([...all.values()]) && names.length > 0) {
    replaced.value = { names, both: appended(earlier, files) };
  }
}

export function OwnFiles() {
  const pasted = useSignal("");
  // Leaving the page cancels the analysis.
  useEffect(() => void analyse(), []);
  const addPasted = (): void => {
    const name = /^\s*\[cluster\]/m.test(pasted.value) ? "pasted.toml" : "pasted";
    if (setFiles(appended(originals.value, [{ name, text: pasted.value }]))) pasted.value = "";
  };
  const { findings = [], page } = analysis.value ?? {};
  return (
    <>
      <h1 tabIndex={-1}>{t("site-files-title")}</h1>
      <p class="lead">{t("site-your-files-stay-on")}</p>
      <div class="inputs">
        <FileInput onFiles={addOrReplace}>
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
      <div class="row own-files">
        {originals.value.map((file) => (
          <button
            class="button"
            aria-label={t("site-remove-file", { file: file.name })}
            onClick={() => setFiles(originals.value.filter((other) => other !== file))}
          >
            {file.name} ✕
          </button>
        ))}
        {isRestored() && (
          <button class="button" onClick={() => setFiles([])}>
            {t("site-forget-files")}
          </button>
        )}
        {(analysis.value || (isRestored() && kept.value.masked)) && (
          <a class="button primary" href="#run/files">
            {t("site-inject-faults")}
          </a>
        )}
      </div>
      <Notes />
      {analysis.value && !page && (
        <p role="alert" class="file-errors">
          {t("site-files-have-errors")}
        </p>
      )}
      <Findings findings={findings.filter(isError)} />
      {!findings.every(isError) && (
        <details class="other-findings">
          <summary>{t("site-other-findings")}</summary>
          <Findings findings={findings.filter((finding) => !isError(finding))} />
        </details>
      )}
      {page && (
        <iframe title={t("site-result")} sandbox="allow-scripts allow-downloads" srcdoc={page} />
      )}
    </>
  );
}

/** Says which files were replaced, not read, or not kept. */
function Notes() {
  const { names, masked } = kept.value;
  const unrelated = analysis.value?.unrelated ?? [];
  const { names: corrected, both } = replaced.value ?? {};
  const files = names.join(", ");
  return (
    <div role="status" class="own-files">
      {isRestored() && <p>{t(masked ? "site-files-restored" : "site-files-lost", { files })}</p>}
      {both && (
        <p>
          {t("site-files-replaced", { files: corrected!.join(", ") })}
          <button class="plain" onClick={() => setFiles(both)}>
            {t("site-keep-both")}
          </button>
        </p>
      )}
      {unrelated.length > 0 && <p>{t("site-files-unrelated", { files: unrelated.join(", ") })}</p>}
      {analysis.value && !(masked && kept.isSaved) && <p>{t("site-files-not-kept")}</p>}
    </div>
  );
}

function isError(finding: Finding): boolean {
  return finding.severity === "error";
}

function Findings({ findings }: { findings: Finding[] }) {
  return (
    <ul class="findings" lang="en">
      {findings.map(({ severity, rule, location, message, help }) => (
        <li class={`box is-${severity}`}>
          <b>
            {severity} {rule}
          </b>{" "}
          <code>
            {location.path}:{location.line}
          </code>
          <p>{message}</p>
          {help && <p class="hint">{help}</p>}
        </li>
      ))}
    </ul>
  );
}
