// The bands that join each leader to the voters that follow it.

import { t } from "../language";
import { isMajority, valueAt, type Recording } from "../report";
import { heldLinksAt } from "./flights";
import { pointOnCurve, type Layout, type Place, type Point } from "./layout";

/** The distance that the middle of a band keeps from the centre of any node outside it. */
const CLEARANCE = 50;
/** The sideways offsets of a curve's control point, in order of preference. */
const BENDS = [0, 110, -110, 150, -150, 220, -220];
const POINTS_PER_CURVE = 24;

export interface Band {
  leader: Place;
  members: Place[];
  path: string;
  label: string;
  isMajority: boolean;
}

export function bandsAt(recording: Recording, time: number, places: Layout["places"]): Band[] {
  const held = heldLinksAt(recording, time);
  const isHeld = (from: number, to: number) =>
    held.some(({ hold }) => hold.from === from && hold.to === to);
  const bands: Band[] = [];
  for (const server of recording.servers) {
    const supporters = valueAt(server.supporters, time);
    if (!supporters || supporters.voters.length === 1) continue;
    const inContact = supporters.members.filter((index) => {
      const { host } = recording.servers[index]!;
      return !isHeld(server.host, host) && !isHeld(host, server.host);
    });
    const subset = { ...supporters, members: inContact };
    const leader = places.get(server.name)!;
    const members = subset.members.map((index) => places.get(recording.servers[index]!.name)!);
    const followers = members.filter((member) => member !== leader);
    const others = [...places.values()].filter(
      (place) => place !== leader && !members.includes(place),
    );
    const counts = { count: members.length, voters: subset.voters.length };
    bands.push({
      leader,
      members,
      path: followers.map((follower) => curveAround(others, leader, follower)).join(""),
      label: t(isMajority(subset) ? "picture-majority" : "picture-no-majority", counts),
      isMajority: isMajority(subset),
    });
  }
  return bands;
}

/** The straightest path that avoids all `obstacles`, or an empty path if there is none. */
function curveAround(obstacles: Point[], from: Place, to: Place): string {
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  // Within a row, prefer the side that has no labels.
  const side = Math.sign(dx || 1) * (from.isUpper ? 1 : -1);
  for (const bend of BENDS) {
    const scale = (side * bend) / (Math.hypot(dx, dy) || 1);
    const control = { x: from.x + dx / 2 - dy * scale, y: from.y + dy / 2 + dx * scale };
    const points = Array.from({ length: POINTS_PER_CURVE }, (_, index) =>
      pointOnCurve(from, control, to, index / POINTS_PER_CURVE),
    );
    const isClear = obstacles.every(({ x, y }) =>
      points.every((point) => Math.hypot(point.x - x, point.y - y) >= CLEARANCE),
    );
    if (isClear) return `M${from.x} ${from.y}Q${control.x} ${control.y} ${to.x} ${to.y}`;
  }
  return "";
}
