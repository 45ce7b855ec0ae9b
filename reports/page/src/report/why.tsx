// "Why is it stuck?": the chain of conditions that the run saw for something that waits at the
// cursor.

import { useSignal } from "@preact/signals";
import type { JSX } from "preact";

import { render, t } from "../shared/language";
import { incidentsAt, seconds, type Incident, type Report, type Waiter } from "../shared/report";
import { selectedPartition } from "../shared/selection";
import { cursor } from "../shared/state";

/** Thousands of partitions can wait at once. The filter selects any other. */
const PARTITIONS_MAX = 2;

/** What waits at the cursor, and which of it the user has asked about. */
export interface Questions {
  waiting: Incident[];
  asked: Incident[];
  ask: (kind: Waiter, name: string) => void;
  close: () => void;
}

export function useQuestions(report: Report): Questions {
  const subject = useSignal("");
  const waiting = incidentsAt(report, cursor.value).filter(({ waiter }) => waiter);
  return {
    waiting,
    asked: waiting.filter(({ waiter }) => waiter!.join(" ") === subject.value),
    ask: (kind, name) => (subject.value = `${kind} ${name}`),
    close: () => (subject.value = ""),
  };
}

export function waitingNodes({ waiting }: Questions): string[] {
  return waiting.flatMap(({ waiter }) => (waiter![0] === "node" ? [waiter![1]] : []));
}

/** A button for each waiting quorum, group or partition, none of which is a node of the diagram. */
export function WhyButtons({ questions }: { questions: Questions }): JSX.Element {
  const ofKind = (kind: Waiter): Incident[] => {
    const all = questions.waiting.filter(({ waiter }) => waiter![0] === kind);
    return [...Map.groupBy(all, ({ waiter }) => waiter![1]).values()].map(([first]) => first!);
  };
  const partitions = ofKind("partition")
    .filter(({ waiter }) => [waiter![1], ""].includes(selectedPartition.value))
    .toSorted((a, b) => +(b.causes.length > 0) - +(a.causes.length > 0))
    .slice(0, PARTITIONS_MAX);
  return (
    <>
      {[...ofKind("quorum"), ...ofKind("group"), ...partitions].map((incident) => {
        const [kind, name] = incident.waiter!;
        const text = t("why-ask", { subject: render(incident.label) });
        // The line next to it already says that a quorum has no leader.
        return (
          <button
            key={`${kind} ${name}`}
            class="ask-why"
            aria-label={text}
            aria-expanded={questions.asked.includes(incident)}
            onClick={() => questions.ask(kind, name)}
          >
            {incident.kind === "quorum-outage" ? t("why") : text}
          </button>
        );
      })}
    </>
  );
}

/** Follows the cursor, and disappears when the wait is over. */
export function WhyPanel({ questions }: { questions: Questions }): JSX.Element | null {
  const time = cursor.value;
  const answers = questions.asked.map((incident) => ({
    incident,
    cause: incident.causes.findLast(({ from, until }) => from <= time && time < until),
  }));
  const answer = answers.find(({ cause }) => cause) ?? answers[0];
  if (!answer) return null;
  const { incident, cause } = answer;
  const title = t("why-title", { subject: render(incident.label) });
  return (
    <div class="stuck" role="group" aria-label={title} tabIndex={0}>
      <p>
        <b>{title}</b>
        <button class="plain" onClick={questions.close}>
          {t("why-close")}
        </button>
      </p>
      {cause ? (
        <ol>
          {cause.chain.map((condition, index) => {
            const clause = render(condition);
            const at = seconds(Math.min(time, cause.last_seen), 1);
            return (
              <li key={index}>
                {index === 0 ? t("why-at", { at, clause }) : t("why-because", { clause })}
              </li>
            );
          })}
        </ol>
      ) : (
        <p>{t("why-unknown")}</p>
      )}
    </div>
  );
}
