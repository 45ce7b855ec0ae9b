// The list of lessons.

import { useSignal } from "@preact/signals";

import { addLessons, exportAnswers, lessons, score } from "./course";
import { FileInput } from "./file-input";
import { say, t } from "./language";

export function Lessons() {
  const learner = useSignal("");
  return (
    <>
      <h1 tabIndex={-1}>{t("lesson-predict-then-watch-happen")}</h1>
      <p class="lead">{t("lesson-each-lesson-asks-what")}</p>
      <ol class="contents">
        {lessons.value.map(({ name, title, minutes }, index) => {
          const { right, decided, isSolved } = score(name);
          return (
            <li>
              <a href={`#lesson/${name}`}>
                <i class={isSolved ? "right" : ""}>{isSolved ? "✓" : index + 1}</i>
                <b>{say(title)}</b>
                <small>
                  {t("lesson-minutes", { count: minutes })}
                  {decided > 0 && (
                    <em> · {t("lesson-score", { correct: right, total: decided })}</em>
                  )}
                </small>
              </a>
            </li>
          );
        })}
      </ol>
      <h2>{t("site-for-class")}</h2>
      <div class="inputs">
        <div class="row">
          <input
            type="text"
            aria-label={t("lesson-your-name")}
            placeholder={t("lesson-your-name")}
            onInput={(event) => (learner.value = event.currentTarget.value)}
          />
          <button class="button" onClick={() => exportAnswers(learner.value.trim())}>
            {t("lesson-export-my-answers")}
          </button>
          <span class="hint">{t("lesson-csv-file-for-your")}</span>
        </div>
        <FileInput
          onFiles={async (files) => {
            const name = await addLessons(files);
            if (name) location.hash = `#lesson/${name}`;
          }}
        >
          <b>{t("site-open-lesson-your-own")}</b>
          <span class="hint">{t("site-lesson-two-files-name")}</span>
        </FileInput>
      </div>
    </>
  );
}
