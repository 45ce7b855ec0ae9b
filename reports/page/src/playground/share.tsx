// The share dialogs. A run is exported as a link, a scenario file or a Rust test, and a lesson step
// as a link or an embedded figure.

import { untracked, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";

import { ask, type Source } from "../shared/backend";
import { contents, type LessonEntry } from "../shared/contents";
import { active, currentLink } from "./forks";
import { language, say, t } from "../shared/language";
import { encodeLink, type Link } from "../shared/link";
import { CopyField, isLocal, LinkField } from "../shared/link-field";
import { isPlaying } from "../shared/playback";
import { download } from "../shared/stored";

export function hasOwnFiles({ subject }: Link): boolean {
  return typeof subject === "object" && "files" in subject;
}

/** The cluster files that the run's scenario lists in `from`. */
function clusterFiles(link: Link): Source[] {
  const files = hasOwnFiles(link) ? (link.subject as { files: Source[] }).files : [];
  return files.length === 1 && files[0]!.name.endsWith(".toml") ? [] : files;
}

export function Share() {
  const dialog = useRef<HTMLDialogElement>(null);
  const address = useSignal("");
  const masked = useSignal<Source[]>([]);
  const needed = useSignal<Source[]>([]);
  /** True if masking removed something that the run depends on, so that its fingerprint changed. */
  const isChanged = useSignal(false);
  const { name, seed, scenario, test, command, fingerprint } = active.value;
  const makeAddress = async (link: Link) => {
    address.value = new URL(await encodeLink(link), location.href).href;
  };
  const show = async () => {
    isPlaying.value = false;
    [address.value, masked.value] = ["", []];
    needed.value = clusterFiles(currentLink());
    if (!hasOwnFiles(currentLink())) await makeAddress(currentLink());
    dialog.current!.showModal();
  };
  const includeFiles = async () => {
    const link = currentLink();
    // Close the dialog, which would hide the progress indicator and any error.
    dialog.current!.close();
    const files = await ask<Source[]>({ mask: (link.subject as { files: Source[] }).files });
    const run = { seed, fork: link.forks[link.active]!, traffic_from: Number.MAX_SAFE_INTEGER };
    const other =
      files && (await ask<{ fingerprint: string }>({ run: { ...run, subject: { files } } }));
    masked.value = files ?? [];
    isChanged.value = other?.fingerprint !== fingerprint;
    if (files && !isChanged.value) await makeAddress({ ...link, subject: { files } });
    if (files) dialog.current?.showModal();
  };
  return (
    <>
      <button class="button" onClick={show}>
        {t("site-share")}
      </button>
      <dialog ref={dialog} aria-labelledby="share-title">
        <div class="row">
          <h2 id="share-title">{t("share-title")}</h2>
          <button class="plain" onClick={() => dialog.current!.close()}>
            {t("live-close")}
          </button>
        </div>
        {address.value ? (
          <LinkField
            address={address.value}
            needsServer={untracked(currentLink).subject === "served"}
          />
        ) : (
          <button class="button" onClick={includeFiles}>
            {t("share-include-files")}
          </button>
        )}
        {masked.value.length > 0 && (
          <>
            <p class="hint">{t(isChanged.value ? "share-impossible" : "share-review")}</p>
            <pre tabIndex={0}>
              {masked.value.map(({ name, text }) => `# ${name}\n${text.replace(/\n+/g, "\n")}\n`)}
            </pre>
          </>
        )}
        <h2>{t("live-as-scenario")}</h2>
        <div class="row">
          <button class="button" onClick={() => download(`${name}.toml`, scenario)}>
            {t("live-download-scenario")}
          </button>
          <button class="button" onClick={() => download(`${name.replaceAll("-", "_")}.rs`, test)}>
            {t("live-download-rust-test")}
          </button>
        </div>
        {needed.value.length > 0 && (
          <p class="hint">
            {t("live-needs-files")}
            {needed.value.map((file) => (
              <button class="plain" onClick={() => download(file.name, file.text)}>
                {file.name}
              </button>
            ))}
          </p>
        )}
        <p class="hint">{t("live-replay", { seed, fingerprint })}</p>
        <pre>{command}</pre>
        <pre tabIndex={0}>{scenario}</pre>
      </dialog>
    </>
  );
}

/**
 * The address to share for a place in a lesson or a puzzle. On a hosted site, that is the page with
 * the link preview, which `scripts/previews.mjs` writes.
 */
export function addressOf(kind: "lesson" | "puzzle", name: string, place: string): string {
  if (isLocal(location.href)) return new URL(`#${kind}/${name}/${place}`, location.href).href;
  const directory = language.value === "en" ? "" : `${language.value}/`;
  return new URL(`${directory}${kind}/${name}/#${place}`, location.href).href;
}

function iframeOf({ name, title }: LessonEntry, step: number): string {
  const frame = document.createElement("iframe");
  frame.src = new URL(`?lang=${language.value}#embed/${name}/${step}`, location.href).href;
  frame.title = say(title);
  frame.width = "100%";
  frame.height = "640";
  frame.loading = "lazy";
  frame.style.border = "0";
  return frame.outerHTML;
}

export function ShareStep({ entry, step }: { entry: LessonEntry; step: number }) {
  const dialog = useRef<HTMLDialogElement>(null);
  // A lesson that was opened from the user's files exists only in this tab.
  if (!contents.lessons.includes(entry)) return null;
  const address = addressOf("lesson", entry.name, String(step));
  return (
    <>
      <button class="plain share-step" onClick={() => dialog.current!.showModal()}>
        {t("site-share")}
      </button>
      <dialog ref={dialog} aria-labelledby="share-title">
        <div class="row">
          <h2 id="share-title">{t("share-step")}</h2>
          <button class="plain" onClick={() => dialog.current!.close()}>
            {t("live-close")}
          </button>
        </div>
        <LinkField address={address} />
        {!isLocal(address) && (
          <>
            <h2>{t("share-embed")}</h2>
            <CopyField label={t("share-embed")} text={iframeOf(entry, step)} />
          </>
        )}
      </dialog>
    </>
  );
}
