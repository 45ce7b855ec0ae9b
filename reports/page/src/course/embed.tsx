// The figure of one lesson step, for an iframe in someone else's page. It shows the end of the
// step, and moves only when the reader plays it.

import { batch, useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";

import { problem, Status } from "../shared/backend";
import { hasSources } from "../shared/contents";
import { lessons, loadLesson, loadScenes, type Lesson, type StepScene } from "./course";
import { language, say, t } from "../shared/language";
import { Transport } from "./lesson";
import { scene } from "../shared/playback";
import { isForLearners } from "../shared/sentence";
import { report, show } from "../shared/state";
import { Phases, StepViews } from "./step-views";

/** `place` is a step number, or empty for the lesson's last step. */
export function Embed({ name, place }: { name: string; place: string }) {
  const entry = lessons.value.find((lesson) => lesson.name === name);
  const shown = useSignal<(StepScene & { lesson: Lesson }) | undefined>(undefined);
  const reportMissing = () => void (problem.value = t("share-no-such-step"));
  const load = async () => {
    if (!entry) return reportMissing();
    const lesson = await loadLesson(entry.source);
    if (!lesson) return;
    const index = Number(place || lesson.steps.length) - 1;
    const step = lesson.steps[index];
    if (!step) return reportMissing();
    const scenes = await loadScenes(entry.source, step.variant);
    if (!scenes) return;
    const own = scenes.scenes.find((scene) => scene.step === index)!;
    const { from, to } = own;
    batch(() => {
      isForLearners.value = true;
      scene.value = { from, to, show: step.show, about: step.subject };
      show(scenes.report, to);
      shown.value = { ...own, lesson };
    });
  };
  useEffect(() => {
    if (hasSources.value) load();
  }, [hasSources.value]);
  return (
    <div class="embed">
      <Status />
      {shown.value && (
        <>
          <div class="screen" tabIndex={0}>
            <Phases lesson={shown.value.lesson} changes={shown.value.phases} />
            <StepViews
              report={report.value}
              picture={shown.value.lesson.steps[shown.value.step]!.picture}
            />
          </div>
          <Transport />
        </>
      )}
      <h1>
        <a href={`?lang=${language.value}#lesson/${name}/${place}`} target="_blank">
          {entry && `${say(entry.title)} · `}rehearsal
        </a>
      </h1>
    </div>
  );
}
