// Projector mode, which uses large text and hides everything except the lesson.

import { signal } from "@preact/signals";

export const isProjector = signal(false);

function setProjector(isOn: boolean): void {
  isProjector.value = document.documentElement.classList.toggle("projector", isOn);
}

export function toggleProjector(): void {
  setProjector(!isProjector.value);
  // If fullscreen is unavailable, the large text still applies.
  if (isProjector.value) document.documentElement.requestFullscreen?.().catch(() => {});
  else if (document.fullscreenElement) document.exitFullscreen();
}

// Escape leaves fullscreen without a key event.
document.addEventListener("fullscreenchange", () => {
  if (!document.fullscreenElement) setProjector(false);
});
