// The recent majorities of a quorum, one per row, and the servers that consecutive ones share.

import { t } from "../shared/language";
import {
  isMajority,
  type Ensemble,
  type Majority,
  type Recording,
  type Report,
} from "../shared/report";
import { cursor } from "../shared/state";

/** Enough for the last commit of one leader, and the election and last commit of the next. */
const ROWS = 3;

/** The last majorities up to `time`. A leader's commits share a row until its voters change. */
function recentMajorities(recording: Recording, ensemble: Ensemble, time: number): Majority[] {
  const rows: Majority[] = [];
  for (const majority of recording.majorities) {
    if (majority.at > time || !ensemble.servers.includes(majority.leader)) continue;
    const index = rows.findLastIndex((row) => row.leader === majority.leader);
    const previous = rows[index];
    const isSameRow =
      previous?.kind === majority.kind &&
      previous.epoch === majority.epoch &&
      previous.subset.voters.join() === majority.subset.voters.join();
    if (isSameRow) rows[index] = majority;
    else rows.push(majority);
  }
  return rows.slice(-ROWS);
}

export function Majorities({ report: { recording } }: { report: Report }) {
  const replicated = recording.ensembles.filter((ensemble) => ensemble.servers.length > 1);
  return replicated.map((ensemble) => <MajorityTable recording={recording} ensemble={ensemble} />);
}

function MajorityTable({ recording, ensemble }: { recording: Recording; ensemble: Ensemble }) {
  const rows = recentMajorities(recording, ensemble, cursor.value);
  if (rows.length === 0) return null;
  const columns = ensemble.servers.filter((server) =>
    rows.some((row) => row.subset.voters.includes(server)),
  );
  const names = recording.servers.map((server) => server.name);
  return (
    <table class="subject majorities">
      <thead>
        <tr>
          <th scope="col">{t("majorities-title")}</th>
          {columns.map((server) => (
            <th scope="col">
              <span>{names[server]}</span>
            </th>
          ))}
          <td />
        </tr>
      </thead>
      <tbody>
        {rows.map((row, index) => (
          <>
            {index > 0 && (
              <Overlap previous={rows[index - 1]!} majority={row} columns={columns} names={names} />
            )}
            <Members majority={row} columns={columns} names={names} />
          </>
        ))}
      </tbody>
    </table>
  );
}

interface RowProps {
  majority: Majority;
  /** Indices into `names`, in ascending order. */
  columns: number[];
  names: string[];
}

function Members({ majority: { kind, leader, epoch, subset }, columns, names }: RowProps) {
  const { members, voters } = subset;
  const first = Math.min(...members);
  const last = Math.max(...members);
  return (
    <tr class={isMajority(subset) ? "" : "is-minority"}>
      <th scope="row">
        {t(`majorities-${kind}`, { leader: names[leader]! })},{" "}
        <span class="unbroken">{t("cluster-epoch", { epoch })}</span>
      </th>
      {columns.map((server) => (
        <td>
          {first <= server && server < last && <i />}
          {members.includes(server) && <b>✓</b>}
          {!voters.includes(server) && <small>{t("majorities-not-voter")}</small>}
        </td>
      ))}
      <td>{t("cluster-up", { up: members.length, voters: voters.length })}</td>
    </tr>
  );
}

function Overlap({ previous, majority, columns, names }: RowProps & { previous: Majority }) {
  const common = columns.filter(
    (server) =>
      previous.subset.members.includes(server) && majority.subset.members.includes(server),
  );
  const servers = common.map((server) => names[server]).join(", ");
  return (
    <tr class="overlap">
      {common.length === 0 ? (
        <th scope="row" class="broken">
          ✕ {t("majorities-disjoint")}
        </th>
      ) : (
        <th scope="row">
          {t(common.length === 1 ? "majorities-one-in-both" : "majorities-in-both", { servers })}
        </th>
      )}
      {columns.map((server) => (
        <td class={common.includes(server) ? "is-common" : ""} />
      ))}
      <td />
    </tr>
  );
}
