// The Replicas tab: the log of a chosen partition, and the logs of the quorums.

import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";

import { t } from "../shared/language";
import { LogTables } from "./log-table";
import { Majorities } from "./majorities";
import { lastBefore, seconds, type Partition, type Report } from "../shared/report";
import { isInSelection, selectedNode, selectedPartition } from "../shared/selection";
import { cursor } from "../shared/state";

export function Logs({ report }: { report: Report }) {
  const { recording } = report;
  const chosen = useSignal("");
  const partitions = useMemo(() => {
    const isListed = ({ name }: Partition) => isInSelection([selectedPartition, name], recording);
    const listed = recording.partitions.filter(isListed);
    return listed.length > 0 ? listed : recording.partitions;
  }, [recording, selectedNode.value, selectedPartition.value]);
  const usual = useMemo(() => partitions[mostEventful(partitions)], [partitions]);
  const partition = partitions.find(({ name }) => name === chosen.value) ?? usual;
  const sampledAt = recording.samples[lastBefore(recording.samples, cursor.value)] ?? 0;
  return (
    <section class="logs" tabIndex={0}>
      <h3>
        {t("logs-title", { time: seconds(cursor.value) })}{" "}
        {partitions.length > 1 && (
          <select
            aria-label={t("cluster-partition")}
            value={partition?.name}
            onChange={(event) => (chosen.value = event.currentTarget.value)}
          >
            {partitions.map((partition) => (
              <option>{partition.name}</option>
            ))}
          </select>
        )}
      </h3>
      <LogTables report={report} partitions={partition ? [partition] : []} />
      <p class="legend">{t("logs-sampled", { time: seconds(sampledAt) })}</p>
      <Majorities report={report} />
    </section>
  );
}

/**
 * Picks the partition to show by default. In order of priority, it prefers a partition that lost
 * records, belongs to a user topic, is not empty, is still unavailable at the end, or has the most
 * elections and ISR changes.
 */
function mostEventful(partitions: Partition[]): number {
  const hasRecords = (partition: Partition) =>
    partition.replicas.some((replica) => (replica.log_end.at(-1) ?? 0) > 0);
  const staysBroken = ({ state, served_by, min_insync_replicas }: Partition) =>
    served_by.is.at(-1) == null || (state.is.at(-1)?.isr.length ?? 0) < min_insync_replicas;
  const weight = (partition: Partition) =>
    1e8 * (partition.lost.at(-1) ?? 0) +
    (partition.is_internal ? 0 : 1e7) +
    (hasRecords(partition) ? 1e6 : 0) +
    (staysBroken(partition) ? 1e5 : 0) +
    partition.state.at.length;
  return partitions.reduce(
    (best, partition, index) => (weight(partition) > weight(partitions[best]!) ? index : best),
    0,
  );
}
