// What can be done by hand: to a node, to its links, and as a client.

import { computed, signal, useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";

import { Cluster } from "./cluster";
import { act, active, goBack, type Action } from "./forks";
import { useKeys } from "./keys";
import { tOn } from "./kraft";
import { t, type Phrase } from "./language";
import { isWaiting } from "./playback";
import { seconds, valueAt } from "./report";
import { cursor, horizon, report } from "./state";

const selected = signal("");
const isInPast = computed(() => cursor.value < horizon.value);

/** Ends the selection, and returns the focus to its node. */
function deselect(): void {
  document.querySelector<SVGElement>(".card[aria-pressed=true]")?.focus();
  selected.value = "";
}

export function Controls() {
  useKeys({ Escape: deselect, b: () => goBack() });
  return (
    <div class="panels">
      <Cluster
        report={report.value}
        hands={{
          selected: selected.value,
          onNode: (name) => (selected.value = selected.value === name ? "" : name),
          onLink: (from, to, isCut, label) =>
            act(isCut ? { heal: [from, to] } : { cut: [from, to] }, label),
        }}
      />
      <section class="controls">
        <div class="box">
          {selected.value ? <NodeActions name={selected.value} /> : <ClientActions />}
        </div>
        <History />
      </section>
    </div>
  );
}

/** What makes sense for a node at the cursor. */
function actionsOf(name: string): [Phrase, Action][] {
  const { servers, brokers, clients, cuts, steps } = report.value.story;
  const time = cursor.value;
  const lasts = ({ at, until }: { at: number; until: number }) =>
    at <= time && (time < until || until === report.value.story.end);
  const verb = (label: Phrase, verb: string): [Phrase, Action] => [label, { node: [verb, name] }];
  const node = [...brokers, ...servers, ...clients].find((one) => one.name === name);
  if (!node) return [];
  const isCut = cuts.some((cut) => lasts(cut) && [cut.from, cut.to].includes(node.host));
  const network = [verb("Cut off", "isolate"), ...(isCut ? [verb("Reconnect", "rejoin")] : [])];
  if (!("state" in node)) return network;
  const isFull = steps.some((step) => lasts(step) && step.fills_disk && step.nodes.includes(name));
  const disk = isFull
    ? verb("Free the disk", "free-disk-space")
    : verb("Fill the disk", "full-disk");
  const state = valueAt(node.state, time) ?? "down";
  if (state === "down") return [verb("Start", "restart"), ...network, disk];
  const actions = [
    verb("Kill", "kill"),
    verb("Shut down", "stop"),
    state === "paused" ? verb("Resume", "resume") : verb("Pause", "pause"),
    verb("Cut the power", "power-loss"),
    ...network,
    disk,
  ];
  if ("registered" in node) actions.push(["Expire the session", { "expire-session": name }]);
  return actions;
}

function NodeActions({ name }: { name: string }) {
  const group = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => group.current!.querySelector("button")?.focus(), [name]);
  return (
    <>
      <h3>
        {name}
        <button class="plain" onClick={deselect}>
          {t("Close")}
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
                ? tOn(report.value.story, "Keeps it from ZooKeeper until its session has timed out.")
                : undefined
            }
            onClick={() => {
              if (isWaiting.value) return;
              deselect();
              act(action, `${t(label)}: ${name}`);
            }}
          >
            {t(label)}
          </button>
        ))}
      </div>
      <p class="hint">{t("Click an arrow to drop what {0} sends to that node.", name)}</p>
    </>
  );
}

function ClientActions() {
  const names = report.value.story.partitions.map(({ name }) => name.replace(/-\d+$/, ""));
  const topics = [...new Set(names)].filter((name) => !name.startsWith("__"));
  const [chosen, acks] = [useSignal(""), useSignal("all")];
  const topic = topics.includes(chosen.value) ? chosen.value : topics[0];
  const button = (label: Phrase, action: Action, what: string) => (
    <button
      class="button"
      aria-disabled={isWaiting.value}
      onClick={() => act(action, `${t(label)}: ${what}`)}
    >
      {t(label)}
    </button>
  );
  return (
    <>
      <h3>{t("Click a node to break it")}</h3>
      {topic && (
        <>
          <p class="hint">{t("Or be a client: send one record, or read all of them.")}</p>
          <div class="row">
            <select
              aria-label={t("Topic")}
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
            {button("Produce", { produce: [topic, acks.value] }, `${topic}, acks=${acks.value}`)}
            {button("Consume", { consume: topic }, topic)}
          </div>
        </>
      )}
    </>
  );
}

function History() {
  const { actions } = active.value.fork;
  return (
    <>
      <ol class="history" aria-label={t("What you did")}>
        {actions.toReversed().map((one) => (
          <li key={one.at}>
            <time>{seconds(one.at)}</time>
            <span>{one.label}</span>
            <button class="plain" onClick={() => goBack(one)}>
              {t("Go back")}
            </button>
          </li>
        ))}
      </ol>
      <p class="hint">
        {isInPast.value
          ? t("This is the past. What you do now begins another run; this one is kept.")
          : t("Go back at any time, do something else, and compare.")}
      </p>
    </>
  );
}
