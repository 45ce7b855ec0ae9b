// The cluster panel: a captioned diagram of the cluster at the cursor, and notes on where a node's
// view differs from the actual state.

import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";

import { modeOf, t } from "../shared/language";
import { countOf, lostEntries, sampledAt } from "../shared/log-contents";
import { useWidth } from "../shared/measure";
import { isPlaying, pace as paceOfShown, paceOf, scene, speed } from "../shared/playback";
import {
  grouped,
  lastBefore,
  seconds,
  valueAt,
  type Report,
  type Recording,
} from "../shared/report";
import type { Flight } from "../shared/scene/flights";
import { listedLeaderOf, nodesAt, shownPartitions, type Node } from "../shared/scene/nodes";
import type { Pace } from "../shared/scene/pace";
import { describe, Picture, type Hands } from "../shared/scene/picture";
import { savePicture } from "../shared/scene/snapshot";
import { nameOf, sentenceOf } from "../shared/scene/words";
import { selectedNode, selectedPartition } from "../shared/selection";
import { isForLearners, Sentence } from "../shared/sentence";
import { cursor, report as shown } from "../shared/state";
import { followed, inFlightAt } from "../shared/stepping";
import { useQuestions, waitingNodes, WhyButtons, WhyPanel, type Questions } from "./why";

/** A small cluster is scaled up if the panel is wider than this, in pixels. */
const USUAL_WIDTH = 680;
const FEW_NODES = 7;
/** Below this width, the diagram is scaled by `ON_PHONES` so that four nodes fit side by side. */
const PHONE_WIDTH = 420;
const ON_PHONES = 0.83;
/**
 * With at least this many nodes, the phone scale is allowed on any screen, so that the diagram fits
 * vertically.
 */
const MANY_NODES = 12;
/** In a shared window, a cluster with more nodes and clients than this is shown as tiles. */
const DRAWN_NODES_MAX = 14;
/** How long a new leader may take to gather its followers before that counts as trouble, in µs. */
const SYNC_TIME = 500_000;
/** How long the caption shows a scenario step, in ms of screen time. */
const STEP_CAPTION = 3000;

interface ClusterProps {
  report: Report;
  hands?: Hands;
  /** Whether the panel shares a window with others. */
  isDense?: boolean;
  /** Whether a table shows the logs, so that the diagram need not. */
  hidesLogs?: boolean;
  /** The caption omits events before this time, in µs. */
  since?: number;
  /** Whether the caption omits violations, because the page explains them in plain words. */
  hidesViolations?: boolean;
}

export function Cluster(props: ClusterProps) {
  const { recording } = props.report;
  const all = differences(recording, cursor.value);
  const selection = [selectedNode.value, selectedPartition.value].filter(Boolean);
  const notes = all.filter((note) => selection.every((name) => mentions(note, name)));
  const { servers, brokers, clients, guests } = recording;
  const nodes = servers.length + brokers.length + clients.length + guests.length;
  // Links can only be blocked in the diagram.
  const hasTiles = props.isDense && nodes > DRAWN_NODES_MAX && !props.hands?.onLink;
  return (
    <section class="cluster">
      <h2>{t("cluster-title", { time: seconds(cursor.value) })}</h2>
      {hasTiles ? <Tiles {...props} /> : <Figure {...props} />}
      <ul class="notes">
        {all.length === 0
          ? recording.brokers.length > 0 && (
              <li class="quiet">{t("cluster-agrees", { mode: modeOf(recording) })}</li>
            )
          : notes.slice(0, 5).map((note) => <li>{note}</li>)}
        {notes.length > 5 && (
          <li class="quiet">{t("cluster-more-differences", { count: notes.length - 5 })}</li>
        )}
      </ul>
    </section>
  );
}

function mentions(note: string, name: string): boolean {
  return note.split(/[,.]?(?:\s|$)/).includes(name);
}

function tileText({ look, role, note }: Node): string {
  return look === "down" ? t("state-down") : (look === "trouble" && note) || role;
}

/** One small tile per node. Clients are listed only if they are in trouble or selected. */
function Tiles({ report, hands }: ClusterProps) {
  const nodes = nodesAt(report, cursor.value, { isLesson: false, featured: [], purposes: [] });
  const questions = useQuestions(report);
  const isListed = ({ tier, look, id, isGuest }: Node) =>
    tier !== "clients" || isGuest || look === "trouble" || id === hands?.selected;
  return (
    <>
      <div class="gauges">
        <Quorum recording={report.recording} hasLogs={false} questions={questions} />
      </div>
      {[...Map.groupBy(nodes.filter(isListed), (node) => node.tier).values()].map((tier) => (
        <div class="tiles">
          {tier.map((node) => (
            <button
              class={`node ${node.tier} is-${node.look}`}
              title={describe(node)}
              aria-pressed={hands?.selected === node.id}
              onClick={() => {
                if (waitingNodes(questions).includes(node.id)) questions.ask("node", node.id);
                hands?.onNode(node.id);
              }}
            >
              <b>{node.id}</b>
              <span>{tileText(node)}</span>
            </button>
          ))}
        </div>
      ))}
      <WhyPanel questions={questions} />
    </>
  );
}

/** The diagram, with the quorum state and playback speed above it and a caption below. */
export function Figure(props: ClusterProps) {
  const { report, hands, isDense, hidesLogs, hidesViolations, since = 0 } = props;
  const [element, width, heightLimit] = useWidth<HTMLDivElement>();
  const figure = useRef<HTMLElement>(null);
  const chosen = useSignal<{ flight: Flight; at: number } | undefined>(undefined);
  const questions = useQuestions(report);
  const isShown = report === shown.value;
  const other = useMemo(() => !isShown && paceOf(report), [report, isShown, speed.value]);
  const pace = other || paceOfShown.value;
  const { recording } = report;
  const nodes = recording.servers.length + recording.brokers.length;
  const isFew = nodes <= FEW_NODES;
  const smallest = nodes >= MANY_NODES ? ON_PHONES : 1;
  const zoom =
    width.value < PHONE_WIDTH || (isDense && !isFew)
      ? ON_PHONES
      : Math.max(smallest, width.value / (isFew ? USUAL_WIDTH : 1.6 * USUAL_WIDTH));
  const flight = chosen.value?.at === cursor.value ? chosen.value.flight : undefined;
  const save = () =>
    savePicture(
      figure.current!.querySelector(".picture")!,
      `rehearsal-${seconds(cursor.value)}.png`,
    );
  return (
    <figure ref={figure}>
      <div class="gauges">
        <Quorum recording={recording} hasLogs={!hidesLogs} questions={questions} />
        {isPlaying.value && <Speed speed={pace.speedAt(cursor.value)} />}
      </div>
      <div class="canvas" ref={element}>
        {width.value > 0 && (
          <Picture
            report={report}
            pace={pace}
            width={width.value}
            heightLimit={heightLimit.value}
            zoomMax={zoom}
            hidesLogs={hidesLogs}
            hands={hands}
            waiting={waitingNodes(questions)}
            onWaiting={(name) => questions.ask("node", name)}
            onMessage={(flight) => {
              isPlaying.value = false;
              hands?.onMessage?.(flight);
              chosen.value = { flight, at: cursor.value };
            }}
          />
        )}
      </div>
      <figcaption>
        <p aria-live={isPlaying.value ? "off" : "polite"}>
          {isShown && <Caption chosen={flight} {...{ recording, pace, since, hidesViolations }} />}
        </p>
        <button class="plain" onClick={save}>
          {t("picture-save-picture")}
        </button>
      </figcaption>
      <WhyPanel questions={questions} />
    </figure>
  );
}

/** The status line for the ZooKeeper ensemble or the controller quorum. */
function QuorumState({ recording, isKRaft }: { recording: Recording; isKRaft: boolean }) {
  const time = cursor.value;
  const [ensemble, another] = recording.ensembles.filter(
    (ensemble) => ensemble.is_kraft === isKRaft,
  );
  // A lesson with a single server is not about its quorum.
  if (!ensemble || (isForLearners.value && recording.servers.length === 1)) return null;
  const quorum = valueAt(ensemble.state, time);
  const [up, voters] = [quorum?.up ?? 0, quorum?.voters ?? 0];
  const leads = (index: number) => valueAt(recording.servers[index]!.state, time) === "leading";
  const leaders = ensemble.servers.filter(leads).length;
  // A leader that has just won an election has not lost its quorum: it has not gathered it yet.
  const sinceOf = ({ at }: { at: number[] }) => at[lastBefore(at, time)]!;
  const leader = recording.servers[ensemble.servers.find(leads) ?? -1];
  const isNewLeader = leaders === 1 && 2 * up > voters && time - sinceOf(leader!.state) < SYNC_TIME;
  const hasQuorum = quorum?.leader != null && leaders <= 1;
  let text = t("cluster-no-leader", { mode: modeOf(ensemble), up, voters });
  if (another) text = t("cluster-separate-ensembles");
  else if (hasQuorum) text = t("cluster-quorum", { mode: modeOf(ensemble), up, voters });
  else if (leaders > 1)
    text = t("cluster-several-leaders", { mode: modeOf(ensemble), count: leaders });
  else if (isNewLeader) text = t("cluster-new-leader", { mode: modeOf(ensemble), up, voters });
  else if (leaders > 0)
    text = t("cluster-leader-without-quorum", { mode: modeOf(ensemble), up, voters });
  return <span class={another || isNewLeader || hasQuorum ? "" : "wrong"}>{text}</span>;
}

function Quorum(props: { recording: Recording; hasLogs: boolean; questions: Questions }) {
  const { recording, hasLogs, questions } = props;
  const time = cursor.value;
  const lost = sampledAt(recording, recording.lost, time);
  const loss = recording.ensembles.flatMap((ensemble) => lostEntries(recording, ensemble, time));
  const [partition, otherPartition] = recording.partitions.filter(
    (partition) => !partition.is_internal,
  );
  const logs = shownPartitions(recording);
  const isr = !otherPartition && partition && valueAt(partition.state, time)?.isr;
  return (
    <p>
      {[false, true].map((isKRaft) => (
        <QuorumState recording={recording} isKRaft={isKRaft} />
      ))}
      <WhyButtons questions={questions} />
      {recording.injected_bugs.length > 0 && (
        <b>{t("picture-injected-bug", { names: recording.injected_bugs.join(", ") })}</b>
      )}
      {isr && isForLearners.value && <span>{listedLeaderOf(recording, partition, time)}</span>}
      {isr && <span>ISR: [{isr.toSorted((a, b) => a - b).join(", ")}]</span>}
      {hasLogs && otherPartition && logs.length === 1 && (
        <span>{t("picture-logs", { name: logs[0]!.name })}</span>
      )}
      {loss.length > 0 && (
        <b class="broken">{t("picture-entries-lost", { count: grouped(countOf(loss)) })}</b>
      )}
      {lost > 0 && <b class="broken">{t("picture-records-lost", { count: grouped(lost) })}</b>}
    </p>
  );
}

function Speed({ speed }: { speed: number }) {
  if (speed > 1.2)
    return (
      <span class="speed">▸▸ {t("picture-faster", { factor: Number(speed.toPrecision(2)) })}</span>
    );
  if (speed > 0.8) return <span class="speed">▸ {t("picture-real-time")}</span>;
  return <span class="speed slow">{t("picture-slow-motion")}</span>;
}

/**
 * Describes the selected message, a message shown in slow motion, or the latest event, in that
 * order of preference.
 */
function Caption({
  recording,
  pace,
  chosen,
  since,
  hidesViolations,
}: {
  recording: Recording;
  pace: Pace;
  chosen?: Flight;
  since: number;
  hidesViolations?: boolean;
}) {
  const time = cursor.value;
  const screen = pace.screenAt(time);
  const moving = pace.flightsAt(screen).find((shown) => shown.isFeatured)?.flight;
  const flight = chosen ?? (followed.value ? inFlightAt(recording, time).at(-1) : moving);
  if (flight) {
    return (
      <>
        {sentenceOf(flight, recording)} {chosen && <small>({nameOf(flight)})</small>}
      </>
    );
  }
  // Lessons explain events in their own text, so their captions show only steps.
  const { at, kinds } = recording.events;
  let event = lastBefore(at, time);
  const shownKinds = scene.value ? "!" : hidesViolations ? "!*" : "!*x";
  while (event >= 0 && !shownKinds.includes(kinds[event]!)) event -= 1;
  if (event < 0 || at[event]! < since) return null;
  const isRecent = () =>
    at[event]! >= scene.value!.from && screen - pace.screenAt(at[event]!) < STEP_CAPTION;
  return !scene.value || isRecent() ? <Sentence event={event} /> : null;
}

/** Lists where a node's view, or the cluster metadata, differs from the actual state. */
function differences(recording: Recording, time: number): string[] {
  const notes: string[] = [];
  const nameOf = (id: number | null | undefined) =>
    recording.brokers.find((broker) => broker.id === id)?.name ?? t("cluster-none");
  const states = recording.brokers.map((broker) => valueAt(broker.state, time) ?? "down");
  const hasStarted = (broker: number) =>
    lastBefore(recording.brokers[broker]!.registered.at, time) >= 0;
  const controller = valueAt(recording.controller, time);
  recording.brokers.forEach((broker, index) => {
    const isRegistered = valueAt(broker.registered, time);
    if (states[index] === "down" && isRegistered) {
      notes.push(
        t("cluster-dead-but-registered", { mode: modeOf(recording), broker: broker.name }),
      );
    }
    const isRunning = states[index] !== "down" && states[index] !== "paused";
    if (isRunning && !isRegistered && hasStarted(index)) {
      notes.push(
        t("cluster-running-but-unregistered", { mode: modeOf(recording), broker: broker.name }),
      );
    }
    const epoch = valueAt(broker.controller_epoch, time);
    if (epoch != null && controller !== broker.id) {
      notes.push(
        t("cluster-stale-controller", {
          mode: modeOf(recording),
          broker: broker.name,
          epoch,
          actual: nameOf(controller),
        }),
      );
    }
  });
  for (const partition of recording.partitions) {
    const truth = valueAt(partition.state, time);
    if (!truth) continue;
    const leader = recording.brokers.findIndex((broker) => broker.id === truth.leader);
    if (leader >= 0 && states[leader] === "down") {
      notes.push(
        t("cluster-dead-leader", {
          mode: modeOf(recording),
          broker: nameOf(truth.leader),
          partition: partition.name,
        }),
      );
    }
    for (const { broker, role } of partition.replicas) {
      const [leads, epoch] = valueAt(role, time) ?? [false, 0];
      const { id, name } = recording.brokers[broker]!;
      const isTrue = truth.leader === id && truth.epoch === epoch;
      if (leads && !isTrue && states[broker] !== "down") {
        notes.push(
          t("cluster-stale-leader", {
            mode: modeOf(recording),
            broker: name,
            partition: partition.name,
            epoch,
            actual: nameOf(truth.leader),
            actualEpoch: truth.epoch,
          }),
        );
      }
    }
  }
  return notes;
}
