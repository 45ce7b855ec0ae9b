// Groups the scraped series of a run into charts.

import type { MetricDefinition, Metrics, Series } from "../shared/report";
import { topicOf } from "../shared/selection";

/** One value per scrape; null while the series is absent. */
export type Values = (number | null)[];

export interface Chart {
  title: string;
  description: string;
  /** Whether the chart gets a row of its own. */
  isWide?: boolean;
  lines: { name: string; node: string; values: Values }[];
}

const APPLICATION = "rehearsal_application_";
const CLIENT = "rehearsal_client_";
/** The metrics that show trouble most directly come first. The others keep their order. */
const FIRST = [
  `${CLIENT}acknowledged_total`,
  `${CLIENT}lag`,
  "UnderReplicatedPartitions",
  "OfflinePartitionsCount",
  "UnderMinIsrPartitionCount",
  "ActiveControllerCount",
  `${CLIENT}latency_ms`,
  "up",
];
/** The one per-partition metric that has no total of its own. */
const GROUP_LAG = "kafka_consumergroup_lag";

function label(series: Series, name: string): string | undefined {
  return series.labels.find(([known]) => known === name)?.[1];
}

function valuesOf({ changes }: Series, scrapes: number): Values {
  const values: Values = Array(scrapes).fill(null);
  changes.forEach(([from, value], index) => values.fill(value, from, changes[index + 1]?.[0]));
  return values;
}

/** A counter's increase per second, over the last second. */
function rateOf(values: Values, interval: number): Values {
  const lag = Math.ceil(1e6 / interval);
  return values.map((value, scrape) => {
    const before = values[scrape - lag] ?? 0;
    // A counter starts again at 0 when its process restarts.
    return (
      value && Math.round(((value < before ? value : value - before) * 1e6) / (lag * interval))
    );
  });
}

function isSelected(series: Series, node: string, partition: string): boolean {
  const [topic, number] = [label(series, "topic"), label(series, "partition")];
  if (node && series.node !== node && !(partition && !series.node)) return false;
  if (!partition) return number === undefined || series.metric === GROUP_LAG;
  return number === undefined ? topic === topicOf(partition) : `${topic}-${number}` === partition;
}

/** Series with the same name are added up, so error counts have one line per error. */
function lineName(series: Series): string {
  return label(series, "error") ?? label(series, "consumergroup") ?? series.node;
}

function chartOf(definition: MetricDefinition, all: Series[], metrics: Metrics): Chart {
  const isRate = definition.is_counter && definition.name.startsWith(CLIENT);
  const lines = [...Map.groupBy(all, lineName)].map(([name, series]) => {
    const sum = series
      .map((one) => valuesOf(one, metrics.scrapes))
      .reduce((sum, values) =>
        sum.map((a, at) => (a === null ? values[at]! : a + (values[at] ?? 0))),
      );
    return { name, node: name, values: isRate ? rateOf(sum, metrics.interval) : sum };
  });
  const name = definition.name.replace(/^rehearsal_|_total$/g, "");
  const title = name === definition.name ? name : name.replaceAll("_", " ");
  // The name of Kafka's meters suggests a rate, but this is their `Count` attribute.
  const unit = isRate ? " per second" : definition.is_counter ? " (count)" : "";
  return { title: title + unit, description: definition.description, lines };
}

/** The charts for a node and a partition, either of which may be empty. */
export function chartsOf(metrics: Metrics, node: string, partition: string): Chart[] {
  const selected = metrics.series.filter((series) => isSelected(series, node, partition));
  const byMetric = Map.groupBy(selected, (series) => series.metric);
  const rank = ({ name }: MetricDefinition) => FIRST.indexOf(name) + 1 || FIRST.length + 1;
  const definitions = metrics.definitions.filter(({ name }) => byMetric.has(name));
  const chart = (definition: MetricDefinition) =>
    chartOf(definition, byMetric.get(definition.name)!, metrics);
  const isApplication = ({ name }: MetricDefinition) => name.startsWith(APPLICATION);
  const charts = definitions
    .filter((definition) => !isApplication(definition))
    .sort((a, b) => rank(a) - rank(b))
    .map(chart);
  const progress = definitions.filter(isApplication).map(chart);
  if (progress.length > 0) {
    charts.unshift({
      title: "application progress",
      isWide: true,
      description: progress.map(({ description }) => description).join(" "),
      lines: progress.map(({ title, lines }) => ({
        ...lines[0]!,
        name: title.replace("application ", ""),
        node: "",
      })),
    });
  }
  return charts;
}

/** Whether any line has two different values from this scrape on. Gaps do not count. */
export function changesAfter({ lines }: Chart, scrape: number): boolean {
  return lines.some(({ values }) => {
    const present = values.slice(scrape).filter((value) => value !== null);
    // A count that first appears with a value has changed too.
    const first = values[scrape] ?? 0;
    return present.some((value) => value !== first);
  });
}
