// Requests to the simulator (`backend.rs`): to `rehearsal ui` or `rehearsal learn`, or on the static
// site to a Web Worker.

import { signal } from "@preact/signals";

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

export type Subject =
  | "served"
  | { platform: string }
  | { scenario: string }
  | { files: Source[] }
  | { challenge: { lesson: LessonSource; options: number[] } };

/** `ManualAction` of `playground.rs`. */
export type Action =
  | { node: [verb: string, node: string] }
  | { cut: [string, string] }
  | { heal: [string, string] }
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
  | { "what-if": Source[] }
  | { mask: Source[] };

/** Answers JSON with JSON, one request at a time. */
type Transport = (request: string, signal: AbortSignal) => Promise<string>;

export const problem = signal("");
/** How much of the current request is done; `undefined` without one. */
const progress = signal<number | undefined>(undefined);
let transport: Transport = askServer;
let aborter = new AbortController();
let queue: Promise<unknown> = Promise.resolve();

async function askServer(request: string, signal: AbortSignal): Promise<string> {
  const address = (name: string) => location.pathname.replace(/\/?$/, `/${name}`);
  const stop = () => fetch(address("cancel"), { method: "POST", keepalive: true });
  onpagehide = stop;
  try {
    return await (await fetch(address("ask"), { method: "POST", body: request, signal })).text();
  } finally {
    onpagehide = null;
    // The next request waits for this, or else it would be cancelled too.
    if (signal.aborted) await stop();
  }
}

/** From now on, the simulator in this file answers. It is compressed, whatever the server does. */
export function loadSimulator(file: string): void {
  const module = fetch(file).then(({ body }) => {
    const unpacked = body!.pipeThrough(new DecompressionStream("gzip"));
    const headers = { "Content-Type": "application/wasm" };
    return WebAssembly.compileStreaming(new Response(unpacked, { headers }));
  });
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
}

/** Returns nothing if the request is cancelled, or if it fails; `Status` then says why. */
export function ask<T>(request: Request): Promise<T | undefined> {
  const { signal } = aborter;
  const answered = queue.then(async () => {
    if (signal.aborted) return undefined;
    progress.value = 0;
    try {
      const answer = JSON.parse(await transport(JSON.stringify(request), signal));
      problem.value = answer.error ?? "";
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

/** Ends all requests. */
export function cancel(): void {
  aborter.abort();
  aborter = new AbortController();
}

/** The progress of a request that takes a while, or why the last one has failed. */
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
            {t("live-simulating")} <progress value={progress.value || undefined} />
          </label>
          <button class="plain" onClick={giveUp}>
            {t("site-cancel")}
          </button>
        </div>
      )}
    </>
  );
}
