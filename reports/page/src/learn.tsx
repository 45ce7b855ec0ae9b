// The list of lessons.

import { useSignal } from "@preact/signals";

import { addLessons, exportAnswers, lessons, score } from "./course";
import { FileInput } from "./file-input";
import { say, t } from "./language";

export function Lessons() {
  const learner = useSignal("");
  return (
    <>
      <h1 tabIndex={-1}>{t("Predict, then watch it happen")}</h1>
      <p class="lead">
        {t("Each lesson asks what a failure does to a cluster. A simulation gives the answer.")}
      </p>
      <ol class="contents">
        {lessons.value.map(({ name, title, minutes }, index) => {
          const { right, decided, isSolved } = score(name);
          return (
            <li>
              <a href={`#lesson/${name}`}>
                <i class={isSolved ? "right" : ""}>{isSolved ? "✓" : index + 1}</i>
                <b>{say(title)}</b>
                <small>
                  {t("{0} min", minutes)}
                  {decided > 0 && <em> · {t("{0} of {1} right", right, decided)}</em>}
                </small>
              </a>
            </li>
          );
        })}
      </ol>
      <h2>{t("For a class")}</h2>
      <div class="inputs">
        <div class="row">
          <input
            type="text"
            aria-label={t("Your name")}
            placeholder={t("Your name")}
            onInput={(event) => (learner.value = event.currentTarget.value)}
          />
          <button class="button" onClick={() => exportAnswers(learner.value.trim())}>
            {t("Export my answers")}
          </button>
          <span class="hint">{t("A CSV file for your class. Nothing is sent anywhere.")}</span>
        </div>
        <FileInput
          onFiles={async (files) => {
            const name = await addLessons(files);
            if (name) location.hash = `#lesson/${name}`;
          }}
        >
          <b>{t("Open a lesson of your own")}</b>
          <span class="hint">{t("A lesson is two files: NAME.lesson.toml and NAME.toml.")}</span>
        </FileInput>
      </div>
    </>
  );
}
