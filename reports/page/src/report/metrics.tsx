// The metrics panel: one small chart per metric, with the values at the cursor.

import { computed, effect, signal, useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

import { changesAfter, chartsOf, type Chart } from "./charts";
import { t } from "../shared/language";
import { useWidth } from "../shared/measure";
import { brokerColour, grouped, scrapeAt, type Metrics, type Recording } from "../shared/report";
import { selectedNode, selectedPartition } from "../shared/selection";
import { cursor, horizon, moveTo, report } from "../shared/state";
import { timeAt, visibleRange } from "../shared/zoom";

const HEIGHT = 104;
/** The width of the value axis, and the space to the right of the plot. */
const [LEFT, RIGHT] = [40, 18];
const LEGEND_MAX = 6;
const COMPACT = new Intl.NumberFormat("en-GB", { notation: "compact" });

const darkScheme = matchMedia("(prefers-color-scheme: dark)");
const isDark = signal(darkScheme.matches);
darkScheme.addEventListener("change", () => (isDark.value = darkScheme.matches));

const scrape = computed(() => scrapeAt(report.value.metrics!, cursor.value));

export function MetricsPanel({ metrics }: { metrics: Metrics }) {
  const [node, partition] = [selectedNode.value, selectedPartition.value];
  const showsSteady = useSignal(false);
  const { changing, steady } = useMemo(() => {
    // Every metric changes while the cluster starts.
    const ready = scrapeAt(metrics, (metrics.ready_at ?? 0) + metrics.interval);
    const kind = (chart: Chart) => (changesAfter(chart, ready) ? "changing" : "steady");
    return Object.groupBy(chartsOf(metrics, node, partition), kind);
  }, [metrics, node, partition]);
  const draw = (chart: Chart) => <ChartView key={chart.title} chart={chart} metrics={metrics} />;
  return (
    <section class="metrics" aria-label={t("tab-metrics")}>
      <div class="charts">{changing?.map(draw)}</div>
      {!changing && !steady && (
        <p class="quiet">{t(metrics.has_partitions ? "metrics-none" : "metrics-no-partitions")}</p>
      )}
      {steady && (
        <details onToggle={(event) => (showsSteady.value = event.currentTarget.open)}>
          <summary>{t("metrics-steady", { count: steady.length })}</summary>
          <div class="charts">{showsSteady.value && steady.map(draw)}</div>
        </details>
      )}
    </section>
  );
}

/** The name of a line's colour. A broker has the same colour as in the other panels. */
function colourOf(chart: Chart, index: number, { brokers }: Recording): string {
  const brokerOf = (node: string) => brokers.findIndex((broker) => broker.name === node);
  const broker = brokerOf(chart.lines[index]!.node);
  const hasBrokers = chart.lines.some((line) => brokerOf(line.node) >= 0);
  return `--${brokerColour(broker >= 0 ? broker : index + (hasBrokers ? brokers.length : 0))}`;
}

/** The range of the value axis, which does not depend on the zoom. */
function valueRange(chart: Chart): [number, number] {
  let [min, max] = [0, 1];
  for (const value of chart.lines.flatMap((line) => line.values)) {
    min = Math.min(min, value ?? 0);
    max = Math.max(max, value ?? 0);
  }
  return [min, max * 1.05];
}

function plotOptions(chart: Chart, width: number, recording: Recording): uPlot.Options {
  const style = getComputedStyle(document.body);
  const colour = (name: string) => style.getPropertyValue(name);
  const axis = {
    stroke: colour("--quiet"),
    font: `11px ${style.fontFamily}`,
    grid: { stroke: colour("--rule"), width: 1 },
    ticks: { show: false },
    gap: 3,
  };
  const steps = [1, 10, 100, 1e3, 1e4, 1e5, 1e6, 1e7].flatMap((unit) => [unit, 2 * unit, 5 * unit]);
  return {
    width,
    height: HEIGHT,
    padding: [6, RIGHT, 0, 0],
    cursor: { show: false },
    legend: { show: false },
    scales: {
      x: { time: false },
      y: { range: valueRange(chart) },
    },
    axes: [
      { ...axis, size: 18, space: 60, values: (_, times) => times.map((time) => `${time} s`) },
      {
        ...axis,
        size: LEFT,
        space: 20,
        incrs: steps,
        values: (_, values) => values.map((value) => COMPACT.format(value)),
      },
    ],
    series: [
      {},
      ...chart.lines.map((_, index) => ({
        stroke: colour(colourOf(chart, index, recording)),
        width: 1.5,
        points: { show: false },
        paths: uPlot.paths.stepped!({ align: 1 }),
      })),
    ],
  };
}

function ChartView({ chart, metrics }: { chart: Chart; metrics: Metrics }) {
  const { recording } = report.value;
  const [element, width] = useWidth<HTMLDivElement>();
  const canvas = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (width.value === 0) return;
    const time = (_: unknown, scrape: number) => (metrics.from + scrape * metrics.interval) / 1e6;
    const times = Array.from({ length: metrics.scrapes }, time);
    const data: uPlot.AlignedData = [times, ...chart.lines.map((line) => line.values)];
    const plot = new uPlot(plotOptions(chart, width.value, recording), data, canvas.current!);
    const stopZooming = effect(() => {
      const { from, to } = visibleRange.value;
      plot.setScale("x", { min: from / 1e6, max: to / 1e6 });
    });
    return () => {
      stopZooming();
      plot.destroy();
    };
  }, [chart, width.value, isDark.value]);
  const plotWidth = width.value - LEFT - RIGHT;
  const { from, to } = visibleRange.value;
  const x = (time: number) => LEFT + (plotWidth * (time - from)) / (to - from);
  const steps = recording.steps.filter(({ at }) => from <= at && at <= to);
  const pointTo = (event: PointerEvent) => {
    const offset = event.clientX - element.current!.getBoundingClientRect().left - LEFT;
    if (event.buttons === 1) moveTo(timeAt(visibleRange.value, offset / plotWidth));
  };
  return (
    <figure class={chart.isWide ? "chart wide" : "chart"}>
      <h4 title={chart.description}>{chart.title}</h4>
      <div class="plot" ref={element} onPointerDown={pointTo} onPointerMove={pointTo}>
        <div ref={canvas} style={{ height: `${HEIGHT}px` }} />
        {steps.slice(0, 20).map((step) => (
          <i class="step" style={{ left: `${x(step.at)}px` }} />
        ))}
        <Future x={x} />
        <CursorLine x={x} />
      </div>
      <Values chart={chart} />
    </figure>
  );
}

/** Covers the part of a live run that has not been played yet. */
function Future({ x }: { x: (time: number) => number }) {
  if (horizon.value >= report.value.recording.end) return null;
  return <i class="future" style={{ left: `${x(horizon.value)}px` }} />;
}

function CursorLine({ x }: { x: (time: number) => number }) {
  return <i style={{ transform: `translateX(${x(cursor.value)}px)` }} />;
}

/** The legend. If not all lines fit, it lists those whose value at the cursor is rarest. */
function Values({ chart }: { chart: Chart }) {
  const { recording } = report.value;
  const colours = useMemo(
    () => chart.lines.map((_, index) => colourOf(chart, index, recording)),
    [chart],
  );
  const all = chart.lines.map(({ name, values }, index) => ({
    name,
    value: values[scrape.value] ?? null,
    colour: colours[index],
  }));
  if (all.length > LEGEND_MAX) {
    const byValue = Map.groupBy(all, ({ value }) => value);
    const count = (value: number | null) => byValue.get(value)!.length;
    all.sort((a, b) => count(a.value) - count(b.value) || (b.value ?? 0) - (a.value ?? 0));
  }
  return (
    <p class="legend">
      {all.slice(0, LEGEND_MAX).map(({ name, value, colour }) => (
        <span>
          <i class="key" style={{ background: `var(${colour})` }} />
          {name} <b>{value === null ? "–" : grouped(value)}</b>
        </span>
      ))}
      {all.length > LEGEND_MAX && <span>+{all.length - LEGEND_MAX}</span>}
    </p>
  );
}
