// The bar at the bottom of the window, which shows the cursor time and the playback controls.

import { useKeys } from "./keys";
import { t } from "./language";
import { changeSpeed, isPlaying, playOrPause, speed, SPEEDS } from "./playback";
import { seconds } from "./report";
import { Sentence } from "./sentence";
import { current, cursor, explained, moveTo, report, step } from "./state";

/** Ten seconds, in µs. */
const LEAP = 10e6;

function pauseAndStep(by: 1 | -1, any = false): void {
  isPlaying.value = false;
  step(by, any);
}

export function CursorBar() {
  useKeys({
    ArrowRight: (event) => pauseAndStep(1, event.shiftKey),
    ArrowLeft: (event) => pauseAndStep(-1, event.shiftKey),
    "<": () => moveTo(cursor.value - LEAP),
    ">": () => moveTo(cursor.value + LEAP),
    Home: () => moveTo(0),
    End: () => moveTo(report.value.recording.end),
    p: playOrPause,
    "[": () => changeSpeed(-1),
    "]": () => changeSpeed(1),
    w: () => (explained.value = explained.value === current.value ? -1 : current.value),
    "/": () => document.getElementById("search")?.focus(),
  });
  const event = current.value;
  return (
    <nav class="cursor-bar" aria-label={t("events-time")}>
      <PlayButton />
      <select
        aria-label={t("events-speed")}
        value={speed.value ?? ""}
        onChange={(event) => (speed.value = SPEEDS[event.currentTarget.selectedIndex])}
      >
        {SPEEDS.map((factor) => (
          <option value={factor ?? ""}>{factor ? `${factor}×` : t("picture-auto")}</option>
        ))}
      </select>
      <button aria-label={t("events-previous")} onClick={() => pauseAndStep(-1)}>
        ‹
      </button>
      <Time />
      <button aria-label={t("events-next")} onClick={() => pauseAndStep(1)}>
        ›
      </button>
      <button
        class="leap"
        title={t("events-ten-seconds-later")}
        onClick={() => moveTo(cursor.value + LEAP)}
      >
        +10 s
      </button>
      <p>{event >= 0 && <Sentence event={event} />}</p>
      <small>
        <kbd>p</kbd> {t("events-play-hint")}, <kbd>←</kbd> <kbd>→</kbd> {t("events-key-hint")},{" "}
        <kbd>w</kbd> {t("events-why")}
      </small>
    </nav>
  );
}

export function PlayButton() {
  return (
    <button
      class="play"
      aria-label={t(isPlaying.value ? "events-pause" : "events-play")}
      onClick={playOrPause}
    >
      <svg width={36} height={36} aria-hidden="true">
        <path d={isPlaying.value ? "M12 11h4v14h-4zm8 0h4v14h-4z" : "M13 11l12 7l-12 7z"} />
      </svg>
    </button>
  );
}

export function Time() {
  return <output aria-live={isPlaying.value ? "off" : "polite"}>{seconds(cursor.value)}</output>;
}
