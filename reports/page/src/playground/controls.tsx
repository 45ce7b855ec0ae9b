// Manual playground controls: node faults, link faults and client actions.

import { signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import type { Action } from "../shared/backend";
import { Cluster } from "../report/cluster";
import { act, active, goBack, isInPast } from "./forks";
import { useKeys } from "../shared/keys";
import { modeOf, t, type Phrase } from "../shared/language";
import { Messages, offerMessage } from "./messages";
import { isWaiting } from "../shared/playback";
import { seconds, valueAt } from "../shared/report";
import { hostsOf } from "../shared/scene/flights";
import type { Hands } from "../shared/scene/picture";
import { cursor, report } from "../shared/state";

export const selected = signal("");

/** Clears the selection and returns focus to the node that was selected. */
export function deselect(): void {
  document.querySelector<SVGElement>(".node[aria-pressed=true]")?.focus();
  selected.value = "";
}

/** Button labels, keyed by scenario action. */
export const VERBS = {
  kill: "live-kill",
  stop: "live-shut-down",
  start: "live-start",
  pause: "live-pause",
  resume: "live-resume",
  "power-loss": "live-power-loss",
  isolate: "live-isolate",
  reconnect: "live-reconnect",
  "full-disk": "live-fill-disk",
  "free-disk-space": "live-free-disk",
} satisfies Record<string, Phrase>;

export function describe(action: Action): string {
  if ("partition" in action)
    return t("live-block-link", { from: action.partition[0], to: action.partition[1] });
  if ("heal" in action) return t("live-heal-link", { from: action.heal[0], to: action.heal[1] });
  if ("hold" in action) return t("hold-link", { from: action.hold[0], to: action.hold[1] });
  if ("release" in action)
    return t("hold-release-link", { from: action.release[0], to: action.release[1] });
  if ("produce" in action) return `${t("live-produce")}: ${action.produce.join(", acks=")}`;
  if ("consume" in action) return `${t("live-consume")}: ${action.consume}`;
  if (!("node" in action)) return `${t("live-expire-session")}: ${action["expire-session"]}`;
  const [verb, node] = action.node;
  return `${verb in VERBS ? t(VERBS[verb as keyof typeof VERBS]) : verb}: ${node}`;
}

/** What clicks in the diagram do. */
export function faultHands(): Hands {
  return {
    selected: selected.value,
    onNode: (name) => (selected.value = selected.value === name ? "" : name),
    onLink: (from, to, isCut) => act(isCut ? { heal: [from, to] } : { partition: [from, to] }),
    onMessage: offerMessage,
  };
}

/** `children` are shown next to the diagram, in place of the client actions and the messages. */
export function Controls({ children }: { children?: ComponentChildren }) {
  useKeys({ Escape: deselect, b: () => goBack() });
  useLayoutEffect(() => () => void (selected.value = ""), []);
  useLayoutEffect(() => {
    // Another run may lack a client that the user has started.
    if (!hostsOf(report.value.recording).has(selected.value)) selected.value = "";
  }, [report.value]);
  return (
    <div class="panels">
      <Cluster report={report.value} isDense={!children} hands={faultHands()} />
      <section class="controls">
        {(selected.value || !children) && (
          <div class="box">
            {selected.value ? <NodeActions name={selected.value} /> : <ClientActions />}
          </div>
        )}
        {children ?? <Messages />}
        <History />
      </section>
    </div>
  );
}

/** The actions that apply to a node in its state at the cursor. */
function actionsOf(name: string): [Phrase, Action][] {
  const { servers, brokers, clients, cuts, steps } = report.value.recording;
  const time = cursor.value;
  const lasts = ({ at, until }: { at: number; until: number }) =>
    at <= time && (time < until || until === report.value.recording.end);
  const verb = (verb: keyof typeof VERBS): [Phrase, Action] => [
    VERBS[verb],
    { node: [verb, name] },
  ];
  const node = [...brokers, ...servers, ...clients].find((node) => node.name === name);
  if (!node) return [];
  const isCut = cuts.some((cut) => lasts(cut) && [cut.from, cut.to].includes(node.host));
  const network = [verb("isolate"), ...(isCut ? [verb("reconnect")] : [])];
  const isFull = steps.some((step) => lasts(step) && step.fills_disk && step.nodes.includes(name));
  const disk = isFull ? verb("free-disk-space") : verb("full-disk");
  const state = valueAt(node.state, time) ?? "down";
  const pause = state === "paused" ? verb("resume") : verb("pause");
  if ("operation" in node) {
    return ["down", "ended"].includes(state) ? [verb("start")] : [verb("kill"), pause, ...network];
  }
  if (state === "down") return [verb("start"), ...network, disk];
  const actions = [verb("kill"), verb("stop"), pause, verb("power-loss"), ...network, disk];
  if ("registered" in node) actions.push(["live-expire-session", { "expire-session": name }]);
  return actions;
}

export function NodeActions({ name }: { name: string }) {
  const group = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => group.current!.querySelector("button")?.focus(), [name]);
  return (
    <>
      <h3>
        {name}
        <button class="plain" onClick={deselect}>
          {t("live-close")}
        </button>
      </h3>
      <div class="row" role="group" aria-label={name} ref={group}>
        {actionsOf(name).map(([label, action]) => (
          <button
            key={label}
            class="button"
            aria-disabled={isWaiting.value}
            title={
              "expire-session" in action
                ? t("live-expire-session-hint", { mode: modeOf(report.value.recording) })
                : undefined
            }
            onClick={() => {
              if (isWaiting.value) return;
              deselect();
              act(action);
            }}
          >
            {t(label)}
          </button>
        ))}
      </div>
      <p class="hint">{t("live-click-arrow", { node: name })}</p>
    </>
  );
}

function ClientActions() {
  const names = report.value.recording.partitions.map(({ name }) => name.replace(/-\d+$/, ""));
  const topics = [...new Set(names)].filter((name) => !name.startsWith("__"));
  const [chosen, acks] = [useSignal(""), useSignal("all")];
  const topic = topics.includes(chosen.value) ? chosen.value : topics[0];
  const button = (label: Phrase, action: Action) => (
    <button class="button" aria-disabled={isWaiting.value} onClick={() => act(action)}>
      {t(label)}
    </button>
  );
  return (
    <>
      <h3>{t("live-click-node")}</h3>
      {topic && (
        <>
          <p class="hint">{t("live-be-a-client")}</p>
          <div class="row">
            <select
              aria-label={t("live-topic")}
              value={topic}
              onChange={(event) => (chosen.value = event.currentTarget.value)}
            >
              {topics.map((name) => (
                <option>{name}</option>
              ))}
            </select>
            <select
              aria-label="acks"
              value={acks.value}
              onChange={(event) => (acks.value = event.currentTarget.value)}
            >
              <option value="all">acks=all</option>
              <option value="1">acks=1</option>
            </select>
            {button("live-produce", { produce: [topic, acks.value] })}
            {button("live-consume", { consume: topic })}
          </div>
        </>
      )}
    </>
  );
}

function History() {
  const { actions } = active.value.fork;
  return (
    <div>
      <ol class="history" aria-label={t("live-actions")}>
        {actions.toReversed().map(([at, action]) => (
          <li key={at}>
            <time>{seconds(at)}</time>
            <span>{describe(action)}</span>
            <button class="plain" onClick={() => goBack(at)}>
              {t("live-go-back")}
            </button>
          </li>
        ))}
      </ol>
      <p class="hint">{isInPast.value ? t("live-in-the-past") : t("live-fork-hint")}</p>
    </div>
  );
}
