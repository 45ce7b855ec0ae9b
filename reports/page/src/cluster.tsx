// The cluster at the cursor: its picture with a caption, and where a node's belief differs from the
// truth.

import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";

import { modeOf, t } from "./language";
import { useWidth } from "./measure";
import { isPlaying, pace as paceOfShown, paceOf, scene, speed } from "./playback";
import { grouped, lastBefore, seconds, valueAt, type Report, type Story } from "./report";
import type { Flight } from "./scene/flights";
import { hasLoneServer, lossOfQuorum, shownPartitions } from "./scene/nodes";
import type { Pace } from "./scene/pace";
import { Picture, type Hands } from "./scene/picture";
import { savePicture } from "./scene/snapshot";
import { nameOf, sentenceOf } from "./scene/words";
import { isForLearners, Sentence } from "./sentence";
import { cursor, report as shown } from "./state";

/** A few nodes are drawn larger where there is more room than this. */
const USUAL_WIDTH = 680;
const FEW_NODES = 7;
/** On a phone the picture is this much smaller, so that four nodes fit side by side. */
const PHONE_WIDTH = 420;
const ON_PHONES = 0.83;
/** So many nodes may be as small on any screen, so that they fit its height. */
const MANY_NODES = 12;
/** How long a step of the scenario is the caption, in ms on the screen. */
const STEP_CAPTION = 3000;

interface ClusterProps {
  report: Report;
  hands?: Hands;
}

export function Cluster(props: ClusterProps) {
  const notes = differences(props.report.story, cursor.value);
  const { story } = props.report;
  return (
    <section class="cluster">
      <h3>{t("cluster-title", { time: seconds(cursor.value) })}</h3>
      <Figure {...props} />
      <ul class="notes">
        {notes.length === 0
          ? story.brokers.length > 0 && (
              <li class="quiet">{t("cluster-agrees", { mode: modeOf(story) })}</li>
            )
          : notes.slice(0, 5).map((note) => <li>{note}</li>)}
        {notes.length > 5 && (
          <li class="quiet">{t("cluster-more-differences", { count: notes.length - 5 })}</li>
        )}
      </ul>
    </section>
  );
}

/** The picture, with the state of the quorum and the pace above it, and a caption below. */
export function Figure({ report, hands }: ClusterProps) {
  const [element, width] = useWidth<HTMLDivElement>();
  const figure = useRef<HTMLElement>(null);
  const chosen = useSignal<{ flight: Flight; at: number } | undefined>(undefined);
  const isShown = report === shown.value;
  const other = useMemo(() => !isShown && paceOf(report), [report, isShown, speed.value]);
  const pace = other || paceOfShown.value;
  const { story } = report;
  const nodes = story.servers.length + story.brokers.length;
  const isFew = nodes <= FEW_NODES;
  const smallest = nodes >= MANY_NODES ? ON_PHONES : 1;
  const zoom =
    width.value < PHONE_WIDTH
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
        <Quorum story={story} />
        {isPlaying.value && <Speed speed={pace.speedAt(cursor.value)} />}
      </div>
      <div ref={element}>
        {width.value > 0 && (
          <Picture
            report={report}
            pace={pace}
            width={width.value}
            zoom={zoom}
            hands={hands}
            onMessage={(flight) => {
              isPlaying.value = false;
              chosen.value = { flight, at: cursor.value };
            }}
          />
        )}
      </div>
      <figcaption>
        <p aria-live={isPlaying.value ? "off" : "polite"}>
          {isShown && <Caption story={story} pace={pace} chosen={flight} />}
        </p>
        <button class="plain" onClick={save}>
          {t("picture-save-picture")}
        </button>
      </figcaption>
    </figure>
  );
}

/** The line about ZooKeeper, or about the controllers. */
function QuorumState({ story, isKRaft }: { story: Story; isKRaft: boolean }) {
  const time = cursor.value;
  const [ensemble, another] = story.ensembles.filter((one) => one.is_kraft === isKRaft);
  if (!ensemble) return null;
  const quorum = valueAt(ensemble.state, time);
  const [up, voters] = [quorum?.up ?? 0, quorum?.voters ?? 0];
  const leads = (index: number) => valueAt(story.servers[index]!.state, time) === "leading";
  const leaders = ensemble.servers.filter(leads).length;
  let text = t("cluster-no-leader", { mode: modeOf(ensemble), up, voters });
  if (another) text = t("cluster-separate-ensembles");
  else if (quorum?.leader != null)
    text = t("cluster-quorum", { mode: modeOf(ensemble), up, voters });
  else if (leaders > 1)
    text = t("cluster-several-leaders", { mode: modeOf(ensemble), count: leaders });
  else if (leaders > 0)
    text = t("cluster-leader-without-quorum", { mode: modeOf(ensemble), up, voters });
  return <span class={another || quorum?.leader != null ? "" : "wrong"}>{text}</span>;
}

function Quorum({ story }: { story: Story }) {
  const time = cursor.value;
  const losses = story.partitions.flatMap((one) => one.losses.filter((loss) => loss.at <= time));
  const lost = losses.reduce((sum, loss) => sum + loss.records, 0);
  const loss = lossOfQuorum(story, time);
  const [partition, otherPartition] = story.partitions.filter((one) => !one.is_internal);
  const logs = shownPartitions(story);
  const isr = !otherPartition && partition && valueAt(partition.state, time)?.isr;
  return (
    <p>
      {!(isForLearners.value && hasLoneServer(story)) &&
        [false, true].map((isKRaft) => <QuorumState story={story} isKRaft={isKRaft} />)}
      {isr && <span>ISR: [{isr.toSorted((one, other) => one - other).join(", ")}]</span>}
      {otherPartition && logs.length === 1 && (
        <span>{t("picture-logs", { name: logs[0]!.name })}</span>
      )}
      {loss && (
        <b class="broken">{t("picture-entries-lost", { count: grouped(loss.to - loss.from) })}</b>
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

/** The chosen message, or else one in slow motion, or else what has happened last. */
function Caption({ story, pace, chosen }: { story: Story; pace: Pace; chosen?: Flight }) {
  const time = cursor.value;
  const screen = pace.screenAt(time);
  const moving = pace.flightsAt(screen).find((one) => one.isFeatured)?.flight;
  const flight = chosen ?? moving;
  if (flight) {
    return (
      <>
        {sentenceOf(flight, story)} {chosen && <small>({nameOf(flight)})</small>}
      </>
    );
  }
  // A lesson explains the events itself.
  const { at, kinds } = story.events;
  let event = lastBefore(at, time);
  while (event >= 0 && !(scene.value ? "!" : "!*x").includes(kinds[event]!)) event -= 1;
  const isRecent = () =>
    at[event]! >= scene.value!.from && screen - pace.screenAt(at[event]!) < STEP_CAPTION;
  return event >= 0 && (!scene.value || isRecent()) ? <Sentence event={event} /> : null;
}

/** Where what a node believes, or what ZooKeeper has recorded, is not true. */
function differences(story: Story, time: number): string[] {
  const notes: string[] = [];
  const nameOf = (id: number | null | undefined) =>
    story.brokers.find((broker) => broker.id === id)?.name ?? t("cluster-none");
  const states = story.brokers.map((broker) => valueAt(broker.state, time) ?? "down");
  const hasStarted = (broker: number) =>
    lastBefore(story.brokers[broker]!.registered.at, time) >= 0;
  const controller = valueAt(story.controller, time);
  story.brokers.forEach((broker, index) => {
    const isRegistered = valueAt(broker.registered, time);
    if (states[index] === "down" && isRegistered) {
      notes.push(t("cluster-dead-but-registered", { mode: modeOf(story), broker: broker.name }));
    }
    if (states[index] !== "down" && !isRegistered && hasStarted(index)) {
      notes.push(
        t("cluster-running-but-unregistered", { mode: modeOf(story), broker: broker.name }),
      );
    }
    const epoch = valueAt(broker.controller_epoch, time);
    if (epoch != null && controller !== broker.id) {
      notes.push(
        t("cluster-stale-controller", {
          mode: modeOf(story),
          broker: broker.name,
          epoch,
          actual: nameOf(controller),
        }),
      );
    }
  });
  for (const partition of story.partitions) {
    const truth = valueAt(partition.state, time);
    if (!truth) continue;
    const leader = story.brokers.findIndex((broker) => broker.id === truth.leader);
    if (leader >= 0 && states[leader] === "down") {
      notes.push(
        t("cluster-dead-leader", {
          mode: modeOf(story),
          broker: nameOf(truth.leader),
          partition: partition.name,
        }),
      );
    }
    for (const { broker, role } of partition.replicas) {
      const [leads, epoch] = valueAt(role, time) ?? [false, 0];
      const { id, name } = story.brokers[broker]!;
      const isTrue = truth.leader === id && truth.epoch === epoch;
      if (leads && !isTrue && states[broker] !== "down") {
        notes.push(
          t("cluster-stale-leader", {
            mode: modeOf(story),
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
