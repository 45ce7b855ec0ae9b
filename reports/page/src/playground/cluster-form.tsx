// The playground's controls for the size and the settings of its cluster.

import type { Subject } from "../shared/backend";
import { t } from "../shared/language";
import { encodeLink, linkTo } from "../shared/link";
import { active, hasActions } from "./forks";

/**
 * The first line of a scenario that these controls wrote. The chosen settings follow as a URL query,
 * so that a value which the other settings make impossible returns once they allow it again.
 */
const HEADER = "# Playground settings: ";

const DEFAULTS = {
  version: "4.4-kraft",
  voters: "3",
  brokers: "3",
  replicas: "3",
  minimum: "2",
  acks: "all",
};
type Settings = typeof DEFAULTS;

const upTo = (count: string) => Array.from({ length: Number(count) }, (_, index) => `${index + 1}`);

/** The values that each setting can have, given the settings before it. */
const CHOICES: Record<keyof Settings, (settings: Settings) => string[]> = {
  version: () => [DEFAULTS.version, "3.9-kraft", "3.9-zookeeper"],
  voters: () => upTo("7"),
  brokers: () => upTo("7"),
  replicas: ({ brokers }) => upTo(brokers),
  minimum: ({ replicas }) => upTo(replicas),
  acks: () => ["0", "1", "all"],
};
const NAMES = Object.keys(CHOICES) as (keyof Settings)[];

/** Replaces each impossible value with the highest possible one. */
function limited(wanted: Partial<Settings>): Settings {
  const settings = { ...DEFAULTS };
  for (const name of NAMES) {
    const choices = CHOICES[name](settings);
    const value = wanted[name] ?? DEFAULTS[name];
    settings[name] = choices.includes(value) ? value : choices.at(-1)!;
  }
  return settings;
}

export function subjectWith(wanted: Partial<Settings> = {}): Subject {
  const { version, voters, brokers, replicas, minimum, acks } = limited(wanted);
  const [number, mode] = version.split("-");
  const scenario = `${HEADER}${new URLSearchParams({ ...DEFAULTS, ...wanted })}
name = "playground"
duration = "2m"
clients = [
  { id = "p1", produce = { topic = "orders", rate = "5/s", acks = "${acks}" } },
  { id = "c1", consume = { topic = "orders" } },
]

[cluster]
kafka-version = "${number}"
${mode === "kraft" ? "controllers" : "zookeeper"} = ${voters}
brokers = ${brokers}
topics = [{ name = "orders", replication-factor = ${replicas}, min-insync-replicas = ${minimum} }]
`;
  return { scenario };
}

/** Shows nothing if the run has its own scenario or cluster files. */
export function ClusterForm({ subject }: { subject: Subject }) {
  const line =
    typeof subject === "object" && "scenario" in subject && subject.scenario.split("\n")[0];
  if (!line || !line.startsWith(HEADER)) return null;
  const wanted = Object.fromEntries(new URLSearchParams(line.slice(HEADER.length)));
  const settings = limited(wanted);
  const change = async (name: keyof Settings, select: HTMLSelectElement): Promise<void> => {
    if (hasActions() && !confirm(t("form-discard-runs"))) {
      select.value = settings[name];
      return;
    }
    const link = linkTo(subjectWith({ ...wanted, [name]: select.value }));
    location.hash = await encodeLink({ ...link, seed: active.value.seed });
  };
  const mode = settings.version.split("-")[1]!;
  const labels = {
    version: "Kafka",
    voters: t("form-voters", { mode }),
    brokers: t("form-brokers"),
    replicas: t("form-replicas"),
    minimum: "min.insync.replicas",
    acks: "acks",
  };
  return (
    <div class="row cluster-form" role="group" aria-label={t("form-title")}>
      {NAMES.map((name) => (
        <label>
          {labels[name]}{" "}
          <select value={settings[name]} onChange={(event) => change(name, event.currentTarget)}>
            {CHOICES[name](settings).map((choice) => (
              <option>{choice}</option>
            ))}
          </select>
        </label>
      ))}
    </div>
  );
}
