// The first screen of the course: a running cluster in which a click kills or restarts a server.

import { computed, signal, useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect } from "preact/hooks";

import { cancel } from "../shared/backend";
import { Figure } from "../report/cluster";
import { contents } from "../shared/contents";
import { PlayButton } from "../shared/cursor-bar";
import SCENARIO from "./first-screen.toml?raw";
import { act, active, extend, open } from "../playground/forks";
import { t } from "../shared/language";
import { linkTo } from "../shared/link";
import { LogTables } from "../report/log-table";
import { isAtEnd, isPlaying, prefersReducedMotion, speed } from "../shared/playback";
import { stoppedSince, valueAt } from "../shared/report";
import { isForLearners } from "../shared/sentence";
import { cursor, moveTo, report } from "../shared/state";

/** Playback starts when there is a leader and the logs have a few entries, in µs. */
const START = 5.5e6;
/** While playback is paused, a click skips this far ahead to show its consequence, in µs. */
const CONSEQUENCE = 6e6;
/** Every click simulates the whole run again, so a run that has grown this much ends. */
const EXTRA_MINUTES_MAX = 10;

/** The clicked servers that wait for the simulator, oldest first. */
const clicked = signal<string[]>([]);
/** Counts the calls of `forgetClicks`, so that a waiting click can tell that it is obsolete. */
let generation = 0;

function forgetClicks(): void {
  clicked.value = [];
  generation += 1;
}

function serverNamed(name: string) {
  return report.value.recording.servers.find((server) => server.name === name);
}

function isDown(name: string): boolean {
  return valueAt(serverNamed(name)!.state, cursor.value) === "down";
}

const hasEnded = computed(
  () => isAtEnd.value && active.value.fork.extra_minutes >= EXTRA_MINUTES_MAX,
);

const status = computed(() => {
  const [node] = clicked.value;
  if (node) return t(isDown(node) ? "first-restarting" : "first-killing", { node });
  if (hasEnded.value) return t("first-ended");
  const { ensembles, clients } = report.value.recording;
  const { up, voters, leader } = valueAt(ensembles[0]!.state, cursor.value)!;
  if (2 * up <= voters) return t("first-no-majority", { up, voters });
  if (leader === null) return t("first-no-leader", { up, voters });
  const isStopped = stoppedSince(report.value, clients[0]!.name, cursor.value) !== undefined;
  return t(isStopped ? "first-client-waits" : "first-writes-continue", { up, voters });
});

/** Opens the fault-free run. Returns whether that succeeded. */
async function start(): Promise<boolean> {
  cancel();
  forgetClicks();
  const link = { ...linkTo({ scenario: SCENARIO }), time: START };
  // Decoding modifies a run.
  if (!(await open(link, structuredClone(contents.first_run)))) return false;
  isPlaying.value = !prefersReducedMotion();
  return true;
}

async function killOrRestart(name: string): Promise<void> {
  if (!serverNamed(name) || clicked.value.includes(name)) return;
  clicked.value = [...clicked.value, name];
  // The call for the first click also handles those that arrive while it waits.
  if (clicked.value.length > 1) return;
  const own = generation;
  while (clicked.value.length > 0) {
    const node = clicked.value[0]!;
    const before = active.value;
    await act({ node: [isDown(node) ? "start" : "kill", node] });
    if (generation !== own) return;
    const hasFailed = active.value === before;
    if (hasFailed) return forgetClicks();
    if (!isPlaying.value) moveTo(cursor.value + CONSEQUENCE);
    clicked.value = clicked.value.slice(1);
  }
}

/** Keeps the cluster running when playback reaches the end of the run. */
async function carryOn(): Promise<void> {
  if (active.value.fork.actions.length === 0) await start();
  else if (!hasEnded.value) await extend();
}

export function FirstScreen() {
  const isOpen = useSignal(false);
  useLayoutEffect(() => {
    isForLearners.value = true;
    speed.value = undefined;
    start().then((hasStarted) => (isOpen.value = hasStarted));
    return () => {
      forgetClicks();
      isForLearners.value = isPlaying.value = false;
    };
  }, []);
  const isOver = isOpen.value && isAtEnd.value;
  useEffect(() => {
    if (isOver) carryOn();
  }, [isOver]);
  if (!isOpen.value) return <div class="first-screen" />;
  return (
    <div class="first-screen">
      <div class="transport">
        <PlayButton />
        <p role="status">{status}</p>
        <button class="plain" onClick={start}>
          {t("site-start-again")}
        </button>
      </div>
      <Figure
        hidesLogs
        report={report.value}
        hands={{ selected: clicked.value.at(-1) ?? "", onNode: killOrRestart }}
      />
      <LogTables report={report.value} of="quorum" />
    </div>
  );
}
