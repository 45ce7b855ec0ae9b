// The views that a lesson step lists in its `picture`, all showing the state at the cursor.

import { Figure } from "../report/cluster";
import type { Lesson, Picture, StepScene } from "./course";
import { say, t } from "../shared/language";
import { Listeners } from "./listeners";
import { LogTables } from "../report/log-table";
import { Majorities } from "../report/majorities";
import { scene } from "../shared/playback";
import type { Report } from "../shared/report";
import { Sequence } from "../report/sequence";
import { cursor } from "../shared/state";
import { Lag, Work } from "./subject";
import { Znodes } from "./znodes";

interface StepViewsProps {
  report: Report;
  picture: Picture[];
}

/**
 * Requires `scene` to be set. Inside an element of the class `fitted` that limits the height of the
 * views, the diagram takes the space that the other views leave.
 */
export function StepViews({ report, picture }: StepViewsProps) {
  return (
    <div class="step-views">
      {picture.map((name) => (
        <div key={name} class={`view-${name}`}>
          <View name={name} report={report} picture={picture} />
        </div>
      ))}
    </div>
  );
}

/** The lesson's phases in order, with the one at the cursor marked. */
export function Phases({ lesson, changes }: { lesson: Lesson; changes: StepScene["phases"] }) {
  if (lesson.phases.length === 0) return null;
  const current = (changes.findLast(({ at }) => at <= cursor.value) ?? changes[0])?.phase;
  return (
    <ol class="phases" aria-label={t("lesson-phases")}>
      {lesson.phases.map(({ text }, index) => (
        <li aria-current={index === current}>{say(text)}</li>
      ))}
    </ol>
  );
}

function View({ name, report, picture }: StepViewsProps & { name: Picture }) {
  switch (name) {
    case "cluster": {
      const hidesLogs = picture.includes("quorum-log") || picture.includes("partition-log");
      return <Figure report={report} hidesLogs={hidesLogs} />;
    }
    case "quorum-log":
      return <LogTables report={report} of="quorum" />;
    case "partition-log":
      return <LogTables report={report} of="partitions" />;
    case "majorities":
      return <Majorities report={report} />;
    case "sequence": {
      const { from, to, show } = scene.value!;
      return <Sequence report={report} from={from} to={to} show={show} />;
    }
    case "listeners":
      return <Listeners report={report} />;
    case "lag":
      return <Lag report={report} />;
    case "work":
      return <Work report={report} />;
    case "znodes":
      return <Znodes report={report} />;
  }
}
