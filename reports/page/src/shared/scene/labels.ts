// Divides a node's role, note and timer between the two lines below its name.

import { t } from "../language";
import { textWidth } from "../measure";
import type { Node } from "./nodes";

/** `room` is the width of a line. A count, if the node has one, is drawn over the second line. */
export function linesOf(node: Node, room: number): [first: string, second: string] {
  const { look, tier, timer, count, note = "" } = node;
  const fits = (text: string): boolean => textWidth(text) <= room;
  const role = look === "down" && tier !== "clients" ? t("state-down") : node.role;
  if (count || timer?.isAlarming) {
    const first = note && fits(`${role}, ${note}`) ? `${role}, ${note}` : role;
    if (!timer) return [first, ""];
    return [first, fits(timer.text) ? timer.text : timer.shortText];
  }
  // The first item of a long list moves up.
  const [head, ...rest] = note.split(", ");
  const isSplit = !fits(note) && rest.length > 0 && fits(`${role}, ${head}`);
  return isSplit ? [`${role}, ${head}`, rest.join(", ")] : [role, note];
}
