// Two runs side by side, with one cursor and their first difference.

import { Cluster } from "./cluster";
import { describe } from "./controls";
import { activeIndex, otherIndex, runs } from "./forks";
import { language, render, t } from "./language";
import { Logs } from "./logs";
import { name, seconds, type Report } from "./report";
import { Timeline } from "./timeline";

/** Steps and events. Interruptions and failures are left out: they are dated back. */
function lines({ story: { events } }: Report) {
  return events.at.flatMap((at, event) => {
    const kind = events.kinds[event]!;
    const text = `${kind === "!" ? "" : `${name(events, event)} `}${render(events.texts[event]!)}`;
    return "~x".includes(kind) ? [] : [{ at, text }];
  });
}

export function Compare() {
  const indices = [activeIndex.value, otherIndex.value].sort((one, other) => one - other);
  const sides = indices.map((index) => {
    const { report, fork } = runs.value[index]!;
    // A producer or consumer that is started by hand is not a step.
    const clients = fork.actions.filter(([, action]) => "produce" in action || "consume" in action);
    const started = clients.map(([at, action]) => ({ at, text: describe(action) }));
    const all = [...started, ...lines(report)];
    return { index, report, lines: all.sort((one, other) => one.at - other.at) };
  });
  const [left, right] = [sides[0]!.lines, sides[1]!.lines];
  let same = 0;
  while (left[same] && JSON.stringify(left[same]) === JSON.stringify(right[same])) same += 1;
  const at = Math.min(left[same]?.at ?? Infinity, right[same]?.at ?? Infinity);
  const difference = at === Infinity ? undefined : at;
  const end = Math.max(...sides.map(({ report }) => report.story.end));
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
