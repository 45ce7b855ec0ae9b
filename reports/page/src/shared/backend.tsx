// Sends requests to the simulator (the `web` crate). It runs in the `rehearsal ui` or `rehearsal
// learn` server, or in a Web Worker on the static site.

import { signal } from "@preact/signals";
import { Decompress } from "fzstd";

import { t } from "./language";
import SimulatorWorker from "./worker?worker&inline";

/** A file in memory. */
export interface Source {
  name: string;
  text: string;
}

export interface LessonSource {
  lesson: Source;
  scenario: Source;
}

export type PuzzleServer = "buggy" | "correct";

export type Subject =
  | "served"
  | { scenario: string }
  | { files: Source[] }
  | { puzzle: { source: LessonSource; server: PuzzleServer } }
  | { challenge: { lesson: LessonSource; options: number[] } };

/** Mirrors `ManualAction` in `playground.rs`. */
export type Action =
  | { node: [verb: string, node: string] }
  | { partition: [string, string] }
  | { heal: [string, string] }
  | { hold: [string, string] }
  | { release: [string, string] }
  | { "expire-session": string }
  | { produce: [topic: string, acks: string] }
  | { consume: string };

export interface Fork {
  extra_minutes: number;
  actions: [at: number, action: Action][];
}

type Request =
  | { run: { subject: Subject; seed?: string; fork: Fork; traffic_from: number } }
  | { lesson: LessonSource }
  | { scenes: { lesson: LessonSource; variant: string | null } }
  | { mark: { lesson: LessonSource; options: number[]; fork: Fork } }
  | { grade: { puzzle: LessonSource; fork: Fork } }
  | { "what-if": Source[] }
  | { mask: Source[] };

/** Sends a JSON request and resolves to the JSON response. Handles one request at a time. */
type Transport = (request: string, signal: AbortSignal) => Promise<string>;

export const problem = signal("");
/** Whether the simulator rejected the last request, which was neither cancelled nor lost. */
export const isRejected = signal(false);
/** The progress of the current request, or `undefined` if no request is in flight. */
const progress = signal<number | undefined>(undefined);
const isLoading = signal(false);
let transport: Transport = askServer;
let aborter = new AbortController();
let queue: Promise<unknown> = Promise.resolve();

async function askServer(request: string, signal: AbortSignal): Promise<string> {
  const address = (name: string) => location.pathname.replace(/\/?$/, `/${name}`);
  // Other tabs share the server, so a cancellation names its request.
  const post = { method: "POST", headers: { "Request-Id": crypto.randomUUID() } };
  const stop = () => fetch(address("cancel"), { ...post, keepalive: true });
  onpagehide = stop;
  try {
    return await (await fetch(address("ask"), { ...post, body: request, signal })).text();
  } finally {
    onpagehide = null;
    if (signal.aborted) await stop();
  }
}

/**
 * Fetches a file that is itself compressed, so that its size does not depend on the web server.
 * Zstandard makes the simulator a fifth smaller than gzip, which browsers decode themselves.
 */
export async function fetchCompressed(file: string, type = "application/json"): Promise<Response> {
  const { body } = await fetch(file);
  let decoder: Decompress;
  const unpacked = new TransformStream<Uint8Array, Uint8Array>({
    start: (output) => void (decoder = new Decompress((chunk) => output.enqueue(chunk))),
    transform: (chunk) => decoder.push(chunk),
    flush: () => decoder.push(new Uint8Array(), true),
  });
  return new Response(body!.pipeThrough(unpacked), { headers: { "Content-Type": type } });
}

/** Routes all further requests to the WebAssembly simulator in `file`. They wait while it loads. */
export async function loadSimulator(file: string): Promise<void> {
  const module = WebAssembly.compileStreaming(fetchCompressed(file, "application/wasm"));
  let worker: Worker | undefined;
  transport = async (request, signal) => {
    const message = { module: await module, request };
    signal.throwIfAborted();
    const running = (worker ??= new SimulatorWorker());
    return new Promise((resolve, reject) => {
      const end = () => {
        running.terminate();
        worker = undefined;
        reject(signal.reason);
      };
      signal.onabort = running.onerror = end;
      running.onmessage = ({ data: { answer, done } }) => {
        if (answer === undefined) return void (progress.value = done);
        signal.onabort = null;
        resolve(answer);
      };
      running.postMessage(message);
    });
  };
  isLoading.value = true;
  await module;
  isLoading.value = false;
}

/**
 * Sends a request. Resolves to `undefined` if it is cancelled or fails; `Status` displays the
 * error.
 */
export function ask<T>(request: Request): Promise<T | undefined> {
  const { signal } = aborter;
  const answered = queue.then(async () => {
    isRejected.value = false;
    if (signal.aborted) return undefined;
    progress.value = 0;
    try {
      const answer = JSON.parse(await transport(JSON.stringify(request), signal));
      problem.value = answer.error ?? "";
      isRejected.value = answer.error !== undefined;
      return answer.error === undefined ? (answer as T) : undefined;
    } catch {
      if (signal.aborted) return undefined;
      problem.value = transport === askServer ? t("live-no-response") : t("site-load-failed");
      return undefined;
    } finally {
      progress.value = undefined;
    }
  });
  return (queue = answered);
}

/** Cancels all pending requests. */
export function cancel(): void {
  aborter.abort();
  aborter = new AbortController();
}

/** Shows the progress of a slow request, or the error from the last request. */
export function Status() {
  const giveUp = () => {
    cancel();
    problem.value = t("site-cancelled");
  };
  return (
    <>
      {problem.value && <pre role="alert">{problem.value}</pre>}
      {progress.value !== undefined && (
        <div class="busy">
          <label>
            {t(isLoading.value ? "site-loading" : "live-simulating")}{" "}
            <progress value={progress.value || undefined} />
          </label>
          <button class="plain" onClick={giveUp}>
            {t("site-cancel")}
          </button>
        </div>
      )}
    </>
  );
}
