// The answer to a prediction, compared with the learner's.

import { t } from "../shared/language";
import { Paragraphs } from "../shared/prose";
import { optionsOf, type Answer, type Prediction } from "./course";

interface Props {
  prediction: Prediction;
  answer: Answer;
  /** `null` if the learner skipped the question. */
  predicted: Answer | null;
  /** What the learner did the first time, which is what the score counts. */
  first: Answer | null;
}

export function Outcome({ prediction, answer, predicted, first }: Props) {
  const labelOf = (option: Answer): string => optionsOf(prediction).get(option) ?? String(option);
  return (
    <>
      <p class="answer">
        {t("lesson-answer")} <b>{labelOf(answer)}</b>{" "}
        {predicted === answer && <span class="right">✓ {t("lesson-as-you-predicted")}</span>}
        {predicted !== null && predicted !== answer && (
          <span class="wrong">{t("lesson-you-predicted", { answer: labelOf(predicted) })} ✕</span>
        )}
      </p>
      <Paragraphs text={prediction.reason} />
      {first !== predicted && (
        <p class="hint">
          {first === null
            ? t("lesson-first-skipped")
            : t("lesson-first-counts", { answer: labelOf(first) })}
        </p>
      )}
    </>
  );
}
