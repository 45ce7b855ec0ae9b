// Shows two runs side by side with a shared cursor, and highlights their first difference.

import { Cluster } from "../report/cluster";
import { describe } from "./controls";
import { activeIndex, otherIndex, runs } from "./forks";
import { language, render, t } from "../shared/language";
import { Logs } from "../report/logs";
import { name, seconds, type Report } from "../shared/report";
import { Timeline } from "../report/timeline";

/**
 * Lists the steps and events of a run. Outages and violations are omitted because they are
 * backdated.
 */
function lines({ recording: { events } }: Report) {
  return events.at.flatMap((at, event) => {
    const kind = events.kinds[event]!;
    const text = `${kind === "!" ? "" : `${name(events, event)} `}${render(events.texts[event]!)}`;
    return "~x".includes(kind) ? [] : [{ at, text }];
  });
}

export function Compare() {
  const indices = [activeIndex.value, otherIndex.value].sort((a, b) => a - b);
  const sides = indices.map((index) => {
    const { report, fork } = runs.value[index]!;
    // A manually started producer or consumer is not a step, so it is added separately.
    const clients = fork.actions.filter(([, action]) => "produce" in action || "consume" in action);
    const started = clients.map(([at, action]) => ({ at, text: describe(action) }));
    const all = [...started, ...lines(report)];
    return { index, report, lines: all.sort((a, b) => a.at - b.at) };
  });
  const [left, right] = [sides[0]!.lines, sides[1]!.lines];
  let same = 0;
  while (left[same] && JSON.stringify(left[same]) === JSON.stringify(right[same])) same += 1;
  const at = Math.min(left[same]?.at ?? Infinity, right[same]?.at ?? Infinity);
  const difference = at === Infinity ? undefined : at;
  const end = Math.max(...sides.map(({ report }) => report.recording.end));
  return (
    <>
      <h1>
        {difference === undefined
          ? t("live-two-runs-have-same")
          : t("live-same-until", { time: seconds(difference) })}
      </h1>
      <div class="compare">
        {sides.map(({ index, report, lines }) => (
          <section key={index} aria-label={t("live-run", { number: index + 1 })}>
            <h2>{t("live-run", { number: index + 1 })}</h2>
            <p class="first-difference">
              {lines[same]
                ? `${seconds(lines[same]!.at)}: ${lines[same]!.text}`
                : t("live-no-more-events")}
            </p>
            <p>{language.value === "en" && report.headline}</p>
            <Timeline report={report} end={end} difference={difference} />
            <Cluster report={report} />
            <Logs report={report} />
          </section>
        ))}
      </div>
    </>
  );
}
