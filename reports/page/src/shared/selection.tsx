// The node and the partition that the panels of a report are filtered by.

import type { Signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";

import { render, t } from "./language";
import type { Lane, Recording } from "./report";
import { keptOnReload } from "./view-state";

/** The name of a server, broker or client; empty if none is selected. */
export const selectedNode = keptOnReload("node", "");
/** The name of a partition; empty if none is selected. */
export const selectedPartition = keptOnReload("partition", "");

export function toggle(selection: Signal<string>, name: string): void {
  selection.value = selection.value === name ? "" : name;
}

export function clearFilters(): void {
  selectedNode.value = selectedPartition.value = "";
}

function nodeNames({ servers, brokers, clients, instances, guests }: Recording): string[] {
  const nodes = [...instances, ...guests, ...servers, ...brokers, ...clients];
  return [...new Set(nodes.map((node) => node.name))];
}

/** The node or the partition that a lane shows, if it shows exactly one. */
export function subjectOf(lane: Lane, recording: Recording): [Signal<string>, string] | undefined {
  const client = recording.clients.find((client) => client.operation === lane.operation);
  const name = client?.name ?? render(lane.name);
  if (lane.minimum !== undefined) return [selectedPartition, name];
  return nodeNames(recording).includes(name) ? [selectedNode, name] : undefined;
}

/**
 * Whether a node or a partition belongs to the selection. Selecting a broker also selects its
 * partitions, and selecting a partition also selects its brokers and its topic's clients.
 */
export function isInSelection(
  [selection, name]: [Signal<string>, string],
  { brokers, clients, partitions }: Recording,
): boolean {
  if (selection.value) return selection.value === name;
  const [node, partition] =
    selection === selectedNode ? [name, selectedPartition.value] : [selectedNode.value, name];
  if (!node || !partition) return true;
  const replicas = partitions.find((known) => known.name === partition)?.replicas ?? [];
  return (
    replicas.some((replica) => brokers[replica.broker]!.name === node) ||
    clients.some((client) => client.name === node && client.topic === topicOf(partition))
  );
}

export function topicOf(partition: string): string {
  return partition.replace(/-\d+$/, "");
}

export function Filters({ recording }: { recording: Recording }) {
  const partitions = recording.partitions.toSorted((a, b) => +a.is_internal - +b.is_internal);
  // Another run, or a report that was written again, may lack what is selected.
  useLayoutEffect(() => {
    if (!nodeNames(recording).includes(selectedNode.value)) selectedNode.value = "";
    if (!partitions.some(({ name }) => name === selectedPartition.value)) {
      selectedPartition.value = "";
    }
  }, [recording]);
  return (
    <>
      <Filter
        selection={selectedNode}
        label={t("filter-node")}
        all={t("filter-all-nodes")}
        names={nodeNames(recording)}
      />
      {partitions.length > 0 && (
        <Filter
          selection={selectedPartition}
          label={t("filter-partition")}
          all={t("filter-all-partitions")}
          names={partitions.map((partition) => partition.name)}
        />
      )}
    </>
  );
}

function Filter(props: { selection: Signal<string>; label: string; all: string; names: string[] }) {
  const { selection, label, all, names } = props;
  return (
    <select
      class={selection.value ? "is-set" : ""}
      aria-label={label}
      value={selection.value}
      onChange={(event) => (selection.value = event.currentTarget.value)}
    >
      <option value="">{all}</option>
      {names.map((name) => (
        <option>{name}</option>
      ))}
    </select>
  );
}
