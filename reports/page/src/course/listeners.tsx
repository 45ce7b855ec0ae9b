// The listeners of each broker, and where the addresses that each client has tried lead.

import { t } from "../shared/language";
import type { ConnectAttempt, Listener, Report, Traffic } from "../shared/report";
import { processStates } from "../shared/scene/flights";
import { cursor } from "../shared/state";

/** The listeners of each broker that has started by `time`. */
function listenersAt(traffic: Traffic, time: number): Map<string, Listener[]> {
  const byBroker = new Map<string, Listener[]>();
  for (const [node, at, listeners] of traffic.listeners) {
    if (at <= time) byBroker.set(traffic.nodes[node]!, listeners);
  }
  return byBroker;
}

export function Listeners({ report: { recording } }: { report: Report }) {
  const { traffic, brokers } = recording;
  if (!traffic) return null;
  const listeners = listenersAt(traffic, cursor.value);
  const stateOf = processStates(recording);
  const attempts = traffic.attempts.filter(({ at }) => at <= cursor.value);
  const byClient = Map.groupBy(attempts, ({ client }) => traffic.nodes[client]!);
  return (
    <div class="listeners">
      <div class="bindings">
        {brokers.map(({ name }) => (
          <div>
            <b>{name}</b> {stateOf(name, cursor.value) === "down" && t("state-down")}
            {listeners.get(name)?.map((listener) => (
              <Binding listener={listener} />
            ))}
          </div>
        ))}
      </div>
      {[...byClient].map(([client, attempts]) => {
        // A map keeps each address in its first position, with its latest result.
        const latest = new Map(attempts.map((attempt) => [attempt.address, attempt]));
        return (
          <div>
            <b>{t("listeners-client", { client })}</b>
            <ol>
              {[...latest.values()].map((attempt) => (
                <Attempt attempt={attempt} traffic={traffic} />
              ))}
            </ol>
          </div>
        );
      })}
    </div>
  );
}

function Binding({ listener: { name, bound, advertised } }: { listener: Listener }) {
  return (
    <dl>
      <dt>{t("listeners-name")}</dt>
      <dd>{name}</dd>
      <dt>{t("listeners-bound")}</dt>
      <dd>
        <code>{bound}</code>
      </dd>
      <dt>{t("listeners-advertised")}</dt>
      <dd>{advertised ? <code class="advertised">{advertised}</code> : t("cluster-none")}</dd>
    </dl>
  );
}

function resultOf({ result }: ConnectAttempt, traffic: Traffic): string {
  if (result.kind === "reached") return `✓ ${traffic.nodes[result.node]}`;
  if (result.kind === "refused" && result.is_own_host) return `✕ ${t("listeners-own-host")}`;
  return `✕ ${t(`listeners-${result.kind}`)}`;
}

function Attempt({ attempt, traffic }: { attempt: ConnectAttempt; traffic: Traffic }) {
  const advertisers = [...listenersAt(traffic, attempt.at)]
    .filter(([, listeners]) => listeners.some(({ advertised }) => advertised === attempt.address))
    .map(([broker]) => broker);
  const sources = [];
  if (attempt.is_bootstrap) sources.push(t("listeners-bootstrap"));
  if (advertisers.length > 0) {
    sources.push(t("listeners-advertised-by", { brokers: advertisers.join(", ") }));
  }
  return (
    <li class={attempt.result.kind === "reached" ? "" : "has-failed"}>
      <span>
        <small>{sources.join(", ")}</small>
        <code class={advertisers.length > 0 ? "advertised" : ""}>{attempt.address}</code>
      </span>
      <i />
      <b>{resultOf(attempt, traffic)}</b>
    </li>
  );
}
