// The share dialogs. A run is exported as a link, a scenario file or a Rust test, and a lesson step
// as a link or an embedded figure.

import { untracked, useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";

import { ask, type Source } from "../shared/backend";
import { contents, type LessonEntry } from "../shared/contents";
import { archiveOf } from "./archive";
import { active, currentLink } from "./forks";
import { language, say, t } from "../shared/language";
import { encodeLink, type Link } from "../shared/link";
import { CopyField, isLocal, LinkField } from "../shared/link-field";
import { isPlaying } from "../shared/playback";
import { Verdict } from "./status";
import { download } from "../shared/stored";

/** The user's files on which the runs are based, if any. */
function filesOf({ subject }: Link): Source[] {
  return typeof subject === "object" && "files" in subject ? subject.files : [];
}

export function Share() {
  const dialog = useRef<HTMLDialogElement>(null);
  const address = useSignal("");
  const masked = useSignal<Source[]>([]);
  /** True if masking removed something that the run depends on, so that its fingerprint changed. */
  const isChanged = useSignal(false);
  const { seed, fingerprint } = active.value;
  const makeAddress = async (link: Link) => {
    address.value = new URL(await encodeLink(link), location.href).href;
  };
  const show = async () => {
    isPlaying.value = false;
    [address.value, masked.value] = ["", []];
    if (filesOf(currentLink()).length === 0) await makeAddress(currentLink());
    dialog.current!.showModal();
  };
  const includeFiles = async () => {
    const link = currentLink();
    // Close the dialog, which would hide the progress indicator and any error.
    dialog.current!.close();
    const files = await ask<Source[]>({ mask: filesOf(link) });
    const run = { seed, fork: link.forks[link.active]!, traffic_from: Number.MAX_SAFE_INTEGER };
    const other =
      files && (await ask<{ fingerprint: string }>({ run: { ...run, subject: { files } } }));
    masked.value = files ?? [];
    isChanged.value = other?.fingerprint !== fingerprint;
    if (files && !isChanged.value) await makeAddress({ ...link, subject: { files } });
    if (files) dialog.current?.showModal();
  };
  return (
    <div>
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
        <Verdict />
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
        <Exports />
      </dialog>
    </div>
  );
}

function Exports() {
  const { name, seed, scenario, test, command, fingerprint, files } = active.value;
  const file = { name: `${name}.toml`, text: scenario };
  const downloadScenario = (): void => {
    const needed = filesOf(currentLink()).filter((own) => files.includes(own.name));
    if (needed.length === 0) download(file.name, file.text);
    else download(`${name}.tar`, archiveOf(name, [file, ...needed]));
  };
  return (
    <>
      <h2>{t("live-as-scenario")}</h2>
      <div class="row">
        <button class="button" onClick={downloadScenario}>
          {t("live-download-scenario")}
        </button>
        <button class="button" onClick={() => download(`${name.replaceAll("-", "_")}.rs`, test)}>
          {t("live-download-rust-test")}
        </button>
      </div>
      {files.length > 0 && <p class="hint">{t("live-needs-files", { files: files.join(", ") })}</p>}
      <p class="hint">{t("live-replay", { seed, fingerprint })}</p>
      <pre class="replay-command">
        {files.length > 0 && `tar xf ${name}.tar && cd ${name} && `}
        {command}
      </pre>
      <pre tabIndex={0}>{scenario}</pre>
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
