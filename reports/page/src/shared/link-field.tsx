// Fields for copying a link, and for opening a link that someone else has sent.

import { useSignal } from "@preact/signals";

import { problem } from "./backend";
import { t } from "./language";

/**
 * Whether only this computer can reach the address. That includes every address of `rehearsal ui`
 * and `rehearsal learn`, which reject other host names.
 */
export function isLocal(address: string): boolean {
  const { hostname } = new URL(address, location.href);
  return /^((.+\.)?localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/.test(hostname);
}

export function CopyField({ label, text }: { label: string; text: string }) {
  const copied = useSignal("");
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    copied.value = text;
  };
  return (
    <div class="row copy-field">
      <input
        type="text"
        aria-label={label}
        readOnly
        value={text}
        onFocus={(event) => event.currentTarget.select()}
      />
      {navigator.clipboard && (
        <button class="button" aria-live="polite" onClick={copy}>
          {t(copied.value === text ? "share-copied" : "site-copy")}
        </button>
      )}
    </div>
  );
}

interface LinkProps {
  address: string;
  /** Whether the link refers to files that only this server has. */
  needsServer?: boolean;
}

/** For a local address, also offers the fragment alone: the path has the server's access token. */
export function LinkField({ address, needsServer }: LinkProps) {
  return (
    <>
      <CopyField label={t("site-link")} text={address} />
      {isLocal(address) && (
        <>
          <p class="hint">
            {t("share-local")} {t(needsServer ? "share-send-files" : "share-send-code")}
          </p>
          {!needsServer && (
            <CopyField label={t("share-code")} text={new URL(address, location.href).hash} />
          )}
        </>
      )}
    </>
  );
}

/** Opens the fragment of a pasted link in this copy of the site. */
export function OpenLink() {
  const pasted = useSignal("");
  const open = (event: Event) => {
    event.preventDefault();
    const fragment = /#[a-z]+\/\S+/.exec(pasted.value)?.[0];
    if (fragment) {
      location.hash = fragment;
    } else {
      problem.value = t("site-this-link-incomplete-or");
      scrollTo(0, 0);
    }
  };
  return (
    <form class="row copy-field" onSubmit={open}>
      <input
        type="text"
        aria-label={t("share-paste")}
        placeholder={t("share-paste")}
        onInput={(event) => (pasted.value = event.currentTarget.value)}
      />
      <button class="button">{t("share-open")}</button>
    </form>
  );
}
