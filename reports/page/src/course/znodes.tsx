// ZooKeeper's committed data tree at the cursor, with the changes since a lesson's step began.

import { t } from "../shared/language";
import { scene } from "../shared/playback";
import {
  lastBefore,
  valueAt,
  type Recording,
  type Report,
  type ZnodeState,
} from "../shared/report";
import { cursor } from "../shared/state";

/** The JSON fields that a summary omits, because they say little about the cluster. */
const MINOR_FIELDS = new Set([
  "version",
  "timestamp",
  "jmx_port",
  "host",
  "port",
  "listener_security_protocol_map",
  "topic_id",
  "kraftControllerEpoch",
]);

interface Znode {
  path: string;
  state: ZnodeState;
  change?: "created" | "changed" | "deleted";
}

function znodesAt(recording: Recording, since: number, time: number): Znode[] {
  return recording.znodes.flatMap(([path, track]): Znode[] => {
    const [first, last] = [lastBefore(track.at, since), lastBefore(track.at, time)];
    const versions = track.is.slice(Math.max(first, 0), last + 1);
    const state = versions.findLast((version) => version !== null);
    if (!state || path === "/") return [];
    if (first === last) return [{ path, state }];
    if (!valueAt(track, time)) return [{ path, state, change: "deleted" }];
    const isNew = first < 0 || versions.includes(null);
    return [{ path, state, change: isNew ? "created" : "changed" }];
  });
}

/** Shortens a JSON object to its main fields. */
function summary(data: string): string {
  if (!data.startsWith("{")) return data;
  try {
    const fields = Object.entries(JSON.parse(data))
      .filter(([name]) => !MINOR_FIELDS.has(name))
      .map(([name, value]) => `${name}: ${JSON.stringify(value).replaceAll('"', "")}`);
    return fields.filter((field) => !field.endsWith(": {}")).join(", ");
  } catch {
    // Long data is recorded only in part.
    return data;
  }
}

export function Znodes({ report: { recording } }: { report: Report }) {
  const time = cursor.value;
  if (time > (recording.traffic?.until ?? 0)) return null;
  const all = znodesAt(recording, Math.min(scene.value?.from ?? time, time), time);
  if (all.length === 0) return null;
  const shown = all.filter(({ state }) => state.data !== "" || state.owner !== null);
  const folded = all.filter(
    ({ path, change }) =>
      change !== "deleted" && !shown.some((znode) => `${znode.path}/`.startsWith(`${path}/`)),
  );
  return (
    <div class="znodes">
      <b>{t("znodes-title")}</b>
      <Children parent="" znodes={shown} />
      <details>
        <summary>{t("znodes-empty", { count: folded.length })}</summary>
        {folded.map(({ path }) => path).join(", ")}
      </details>
    </div>
  );
}

/** Lists the descendants of `parent`. A directory with a single znode shares that znode's line. */
function Children({ parent, znodes }: { parent: string; znodes: Znode[] }) {
  const groups = new Map<string, Znode[]>();
  for (const znode of znodes) {
    const child = `${parent}/${znode.path.slice(parent.length).split("/")[1]}`;
    groups.set(child, [...(groups.get(child) ?? []), znode]);
  }
  const items = [...groups].map(([child, group]) => {
    const [first, ...rest] = group as [Znode, ...Znode[]];
    const top = rest.every(({ path }) => path.startsWith(`${first.path}/`)) ? first : undefined;
    const path = top?.path ?? child;
    const below = top ? rest : group;
    return (
      <li key={path}>
        <div class={top?.change ? `znode is-${top.change}` : "znode"}>
          <b>{path.slice(parent.length)}</b>
          {top && <Details {...top} />}
        </div>
        {below.length > 0 && <Children parent={path} znodes={below} />}
      </li>
    );
  });
  return <ul>{items}</ul>;
}

function Details({ state: { data, owner }, change }: Znode) {
  return (
    <>
      <span title={data ?? undefined}>{data === null ? t("znodes-hidden") : summary(data)}</span>
      {owner !== null && <small>{t("znodes-ephemeral", { owner })}</small>}
      {change && <em>{t(`znodes-${change}`)}</em>}
    </>
  );
}
