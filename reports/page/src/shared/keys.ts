// Keyboard support. Everything that works with the mouse also works with the keyboard.

import { useLayoutEffect, useRef } from "preact/hooks";

/** Handles the given keys while the component is mounted. */
export function useKeys(actions: Record<string, (event: KeyboardEvent) => unknown>): void {
  const latest = useRef(actions);
  latest.current = actions;
  useLayoutEffect(() => {
    const listen = (event: KeyboardEvent) => {
      const target = event.target as HTMLElement;
      // A presentation remote must work wherever the focus is.
      const isRemote = event.key === "PageDown" || event.key === "PageUp";
      const fields = isRemote ? "dialog *" : "input:not([type=checkbox]), select, dialog *";
      const isTyping = target.matches(fields);
      if (isTyping && event.key === "Escape") target.blur();
      const action = latest.current[event.key];
      if (!action || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      action(event);
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  }, []);
}

/** The attributes that make an SVG element a button. Without a label, its `<title>` names it. */
export function asButton(label: string | undefined, press: () => void) {
  return {
    role: "button" as const,
    // SVG attribute names are case-sensitive.
    tabindex: 0,
    "aria-label": label,
    onClick: press,
    onKeyDown: (event: KeyboardEvent) => {
      if (event.key !== "Enter" && event.key !== " ") return;
      event.preventDefault();
      press();
    },
  };
}
