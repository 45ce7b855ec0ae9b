// Encodes a run in the URL fragment, which browsers never send to a server:
// `#run/format=1&seed=7&t=25.5&version=0.3.0&fingerprint=…&of=…`. `of` is compressed JSON.
//
// Links are untrusted input. Their contents are only displayed as text or passed to the simulator.

import type { Fork, Subject } from "./backend";

/** The format version of links to runs and to puzzle solutions. A link without one has format 1. */
export const LINK_FORMAT = 1;
/** Decompression is aborted if the content exceeds this size. */
const CONTENT_BYTES_MAX = 1 << 20;
/** The maximum number of runs in a link (for comparisons), and of actions in each run. */
export const FORKS_MAX = 8;
export const ACTIONS_MAX = 500;

export interface Link {
  subject: Subject;
  forks: Fork[];
  /** The index of the fork that is shown. */
  active: number;
  seed?: string;
  /** The cursor time, in µs. */
  time?: number;
  /** The simulator version that created the link, and the fingerprint of the run it produced. */
  version?: string;
  fingerprint?: string;
  /** The index of the fork that is shown next to the active one. */
  compare?: number;
}

export function linkTo(subject: Subject): Link {
  return { subject, forks: [{ extra_minutes: 0, actions: [] }], active: 0 };
}

export async function encodeLink({ subject, forks, active, time, ...rest }: Link): Promise<string> {
  const json = new Blob([JSON.stringify({ subject, forks, active })]).stream();
  const packed = await new Response(json.pipeThrough(new CompressionStream("deflate"))).bytes();
  const base64 = btoa(Array.from(packed, (byte) => String.fromCharCode(byte)).join(""));
  const of = base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  const t = time && Math.floor(time) / 1e6;
  const parts = Object.entries({ format: LINK_FORMAT, ...rest, t, of });
  const given = parts.filter(([, value]) => value !== undefined);
  return `#run/${given.map((part) => part.join("=")).join("&")}`;
}

/** Whether a later release made the link. It must not be decoded, because it could be misread. */
function hasNewerFormat(query: string): boolean {
  return Number(new URLSearchParams(query).get("format")) > LINK_FORMAT;
}

/** The id of the message for a link that cannot be opened. */
export function linkErrorOf(query: string): "site-link-newer" | "site-this-link-incomplete-or" {
  return hasNewerFormat(query) ? "site-link-newer" : "site-this-link-incomplete-or";
}

/** Throws if the text is not a link in a known format. */
export async function decodeLink(query: string): Promise<Link> {
  if (hasNewerFormat(query)) throw new Error("newer format");
  const parts = new URLSearchParams(query);
  const { subject, forks, active } = JSON.parse(await unpack(parts.get("of")!));
  const isFork = (fork: Fork) => Array.isArray(fork.actions) && fork.actions.length <= ACTIONS_MAX;
  const isValid = Array.isArray(forks) && forks.length <= FORKS_MAX && forks.every(isFork);
  if (!isValid || !Number.isInteger(active) || !forks[active] || !subject) {
    throw new Error("not a link");
  }
  const text = (name: string) => /^[\w.-]{1,24}$/.exec(parts.get(name) ?? "")?.[0];
  const time = Math.round(Number(parts.get("t") ?? NaN) * 1e6);
  const compare = Number(parts.get("compare") ?? NaN);
  return {
    subject,
    forks,
    active,
    seed: parts.get("seed")?.slice(0, 24),
    time: Number.isFinite(time) ? Math.max(0, time) : undefined,
    version: text("version"),
    fingerprint: text("fingerprint"),
    compare: forks[compare] && compare !== active ? compare : undefined,
  };
}

async function unpack(of: string): Promise<string> {
  const binary = atob(of.replaceAll("-", "+").replaceAll("_", "/"));
  const packed = Uint8Array.from(binary, (letter) => letter.charCodeAt(0));
  // Feed the input in small chunks: the decompressor expands each chunk in full, and one byte can
  // expand to a thousand.
  let [start, length] = [0, 0];
  const pieces = new ReadableStream({
    pull(queue) {
      if (start >= packed.length) queue.close();
      else queue.enqueue(packed.subarray(start, (start += 1024)));
    },
  });
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(piece, queue) {
      if ((length += piece.length) > CONTENT_BYTES_MAX) throw new Error("too long");
      queue.enqueue(piece);
    },
  });
  const unpacked = pieces.pipeThrough(new DecompressionStream("deflate")).pipeThrough(limit);
  return new Response(unpacked).text();
}
