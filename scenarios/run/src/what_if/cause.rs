//! Determines from the events of a run why clients were interrupted, and which setting decided it.

use broker::config::broker_key_default;
use broker::event::StateChangeReason;
use cluster::{Broker, Cluster, Origin, Property, ZooKeeper};
use kafka_client::event::RequestFailure;
use kafka_wire::api_versions::Preset;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::TopicPartition;
use machine::{Duration, Instant};
use serde::Serialize;

use super::experiment::{MIN_IN_SYNC, TestTopic};
use super::measurement::{IsrChange, Measurement};
use InterruptionCause as Cause;

const NOT_ENOUGH_REPLICAS: [RequestFailure; 2] = [
    RequestFailure::Error(ErrorCode::NOT_ENOUGH_REPLICAS),
    RequestFailure::Error(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND),
];
/// Part of the error message of a broker whose old session still owns its znode.
const OWN_ZNODE_EXISTS: &str = "exists and belongs to session";
/// Events up to this long before an interruption can be its cause.
const CAUSE_LOOKBACK: Duration = Duration::from_secs(1);

/// The maximum length of an election if the connections to the old leader were closed.
const NOTIFIED_ELECTION_MAX: Duration = Duration::from_secs(5);

/// How long an admin command may go on after its obstacle has gone.
const ADMIN_RETRY_MAX: Duration = Duration::from_secs(2);

/// Why clients were interrupted, or why they were not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InterruptionCause {
    /// ZooKeeper or the controllers have no quorum.
    NoQuorum,
    NoBroker,
    /// The broker with the only replica is down.
    OnlyReplica,
    /// No in-sync replica is alive, and unclean leader election is disabled.
    NoInSyncReplica,
    /// An out-of-sync replica was elected as leader.
    UncleanElection,
    /// Fewer replicas are in sync than `min.insync.replicas`. The field is the size of the ISR.
    NotEnoughReplicas(usize),
    /// The high watermark stands still with so few replicas in sync (KAFKA-15583).
    NothingCommitted(usize),
    /// The KRaft voters had to notice that their leader is gone, and elect another one.
    ControllerElection,
    /// The session of this broker had to expire first.
    SessionTimeout(String),
    /// A replica that stopped fetching had to be removed from the ISR first.
    ReplicaLag,
    /// The ensemble had to elect a leader first.
    ZooKeeperElection {
        /// Whether the failure of the old leader first had to be detected by a timeout.
        silent: bool,
    },
    /// A broker in controlled shutdown first moves the leadership of its partitions.
    ControlledShutdown,
    /// The producer did not wait for the followers to replicate its records.
    AcksNotAll,
    /// A client waited for an unresponsive broker until its request timed out.
    RequestTimeout,
    /// An admin tool, or the broker that forwarded its request, waited for an unresponsive node.
    SilentNode,
    /// The lost nodes had to come back first.
    AwaitedReturn,
    /// This broker was restarted before its old session had expired, and refused to start.
    FormerSessionAlive(String),
}

/// The setting that decided the length or the cause of an interruption.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DecidingSetting {
    /// The setting with its value (`min.insync.replicas=2`), or a fact about the cluster.
    pub setting: String,
    /// The origin of the setting; `None` for a fact.
    pub origin: Option<Origin>,
    /// The effect of the setting in this case.
    pub effect: String,
}

/// Why clients of a partition were interrupted. Without `to`, the interruption lasted until the end
/// of the run.
pub fn causes_at_partition(
    measurement: &Measurement,
    partition: &TopicPartition,
    from: Instant,
    to: Option<Instant>,
) -> Vec<InterruptionCause> {
    let end = &measurement.final_state;
    let since = from - CAUSE_LOOKBACK;
    let until = to.unwrap_or(end.at);
    let within = |at: Instant| since <= at && at <= until;
    let failures = measurement.failures.get(partition);
    let has_failed = |failure: &RequestFailure| {
        failures.and_then(|failures| failures.get(failure)).is_some_and(|at| within(*at))
    };
    let lacks_replicas = NOT_ENOUGH_REPLICAS.iter().any(has_failed);
    let changes: &[IsrChange] = measurement.isr_changes.get(partition).map_or(&[], Vec::as_slice);
    let in_sync = changes.iter().filter(|change| within(change.at)).map(|change| change.isr.len());
    let needed = measurement.isr_needed_to_commit.get(&*partition.topic).copied().unwrap_or(0);
    let in_sync = in_sync.min().unwrap_or_default();
    let in_sync_at_end = end.isr.get(partition).map_or(0, Vec::len);
    let Some(_) = to else {
        let refused = refused_by_former_session(measurement);
        let has_leader = end.leaders.get(partition).is_some_and(Option::is_some);
        return vec![match end.dead_leaders.get(partition) {
            _ if let Some((_, broker)) = refused => Cause::FormerSessionAlive(broker),
            _ if end.brokers_up.is_empty() => Cause::NoBroker,
            _ if lacks_replicas && has_leader => Cause::NotEnoughReplicas(in_sync),
            _ if !end.quorum => Cause::NoQuorum,
            _ if has_leader && in_sync_at_end < needed => Cause::NothingCommitted(in_sync_at_end),
            _ if has_leader => Cause::ReplicaLag,
            Some(leader) => Cause::SessionTimeout(leader.clone()),
            None if end.replicas.get(partition).is_some_and(|all| all.len() == 1) => {
                Cause::OnlyReplica
            }
            None => Cause::NoInSyncReplica,
        }];
    };
    let mut causes = Vec::from_iter(quorum_cause(measurement, from, until));
    if lacks_replicas {
        causes.push(Cause::NotEnoughReplicas(in_sync));
    } else if (1..needed).contains(&in_sync) {
        causes.push(Cause::NothingCommitted(in_sync));
    }
    if has_failed(&RequestFailure::TimedOut) {
        causes.push(Cause::RequestTimeout);
    }
    // With KRaft a leader repeats what the controller has decided, so the last change tells little.
    let decisive = if measurement.activations.is_empty() { 1 } else { changes.len() };
    for last in (0..changes.len()).rev().filter(|index| within(changes[*index].at)).take(decisive) {
        let IsrChange { decision, at, isr, .. } = &changes[last];
        match decision {
            Some(
                StateChangeReason::ControlledShutdown
                | StateChangeReason::Preferred
                | StateChangeReason::Reassignment,
            ) => {}
            Some(reason) => {
                let mut expired = measurement.expired_sessions.iter();
                let expired = expired.rfind(|(when, ..)| within(*when) && when <= at);
                causes.extend(expired.map(|(_, owner)| Cause::SessionTimeout(owner.clone())));
                if *reason == StateChangeReason::Unclean {
                    causes.push(Cause::UncleanElection);
                }
            }
            None if last > 0 && isr.len() < changes[last - 1].isr.len() => {
                causes.push(Cause::ReplicaLag);
            }
            None => {}
        }
    }
    if let Some((at, broker)) = refused_by_former_session(measurement)
        && within(at)
    {
        causes.push(Cause::FormerSessionAlive(broker));
    }
    if measurement.returned_at.is_some_and(within) {
        causes.push(Cause::AwaitedReturn);
    }
    if end.replicas.get(partition).is_some_and(|all| all.len() == 1) {
        causes.push(Cause::OnlyReplica);
    }
    causes
}

/// The first broker that came back and refused to start because of its old session, and when.
fn refused_by_former_session(measurement: &Measurement) -> Option<(Instant, String)> {
    let back = measurement.returned_at.unwrap_or(Instant::NEVER);
    let refused = measurement.refused_starts.iter().find(|(at, broker, reason)| {
        let had_session = measurement.session_timeouts.contains_key(broker);
        *at >= back && reason.contains(OWN_ZNODE_EXISTS) && had_session
    });
    refused.map(|(at, broker, _)| (*at, broker.clone()))
}

/// Why ZooKeeper clients were interrupted.
pub fn causes_at_zookeeper(
    measurement: &Measurement,
    from: Instant,
    to: Option<Instant>,
) -> Vec<InterruptionCause> {
    match to {
        None => vec![Cause::NoQuorum],
        Some(to) if measurement.returned_at.is_some_and(|back| back <= to) => {
            vec![Cause::NoQuorum, Cause::AwaitedReturn]
        }
        Some(to) => {
            let silent = to.duration_since(from) > NOTIFIED_ELECTION_MAX;
            vec![Cause::ZooKeeperElection { silent }]
        }
    }
}

/// Why an admin command had to wait. Without `to`, it failed.
pub fn causes_of_admin_wait(
    measurement: &Measurement,
    from: Instant,
    to: Option<Instant>,
) -> Vec<InterruptionCause> {
    let Some(to) = to else {
        return match &measurement.final_state {
            end if end.brokers_up.is_empty() => vec![Cause::NoBroker],
            end if !end.quorum => vec![Cause::NoQuorum],
            _ => Vec::new(),
        };
    };
    // Commands wait for the broker that is named as the controller, until its session has expired.
    let mut expired = measurement.expired_sessions.iter();
    let expired = expired.rfind(|(when, ..)| from <= *when && *when <= to);
    let mut causes: Vec<_> =
        expired.map(|(_, owner)| Cause::SessionTimeout(owner.clone())).into_iter().collect();
    if !measurement.activations.is_empty() {
        // With KRaft, an election or a fencing only explains a wait that ends soon after it.
        let is_recent = |at: &Instant| *at <= to && to <= *at + ADMIN_RETRY_MAX;
        causes.retain(|_| expired.is_some_and(|(at, _)| is_recent(at)));
        let was_elected = measurement.activations.iter().any(|(at, _)| is_recent(at));
        if causes.is_empty() && !was_elected && measurement.are_losses_silent {
            causes.push(Cause::SilentNode);
        }
    }
    causes.extend(quorum_cause(measurement, from, to));
    causes
}

/// Why nothing could be decided during a part of this time.
fn quorum_cause(measurement: &Measurement, from: Instant, to: Instant) -> Option<Cause> {
    match measurement.activations.iter().rfind(|(at, _)| from <= *at && *at <= to) {
        Some(_) if measurement.has_lost_majority => Some(Cause::NoQuorum),
        Some((_, was_handed_over)) => (!was_handed_over).then_some(Cause::ControllerElection),
        None => is_zookeeper_unavailable(measurement, from, to).then_some(Cause::NoQuorum),
    }
}

/// Whether ZooKeeper clients were interrupted for more than half of this time.
fn is_zookeeper_unavailable(measurement: &Measurement, from: Instant, to: Instant) -> bool {
    let outages = measurement.outages.iter().filter(|one| one.operation.starts_with("write("));
    let overlap = outages.map(|outage| {
        let end = outage.to.unwrap_or(u64::MAX).min(to.as_micros());
        end.saturating_sub(outage.from.max(from.as_micros()))
    });
    overlap.sum::<u64>() > to.duration_since(from).as_micros() / 2
}

/// The setting behind a cause, with its value in this cluster. `topic` is the interrupted one.
pub fn deciding_setting(
    cause: &InterruptionCause,
    measurement: &Measurement,
    topic: Option<&TestTopic>,
    cluster: &Cluster,
) -> Option<DecidingSetting> {
    let topic_setting = |key| topic_setting(key, topic?, cluster);
    let controller = cluster.all_controllers().next();
    let fact = |text: &str| (text.to_owned(), None);
    let decided = |(setting, origin): SettingWithOrigin, effect: &str| {
        Some(DecidingSetting { setting, origin, effect: effect.to_owned() })
    };
    match cause {
        Cause::NoQuorum => Some(quorum_setting(measurement, cluster)),
        Cause::NoBroker => {
            let count = fact(&format!("brokers={}", cluster.brokers.len()));
            decided(count, "none is left, whatever the settings")
        }
        Cause::OnlyReplica => {
            let topic = &topic?.topic;
            let setting = format!("replication-factor={}", topic.replication_factor);
            let origin = Origin::Derived(format!("topic {}", topic.name));
            decided((setting, Some(origin)), "no other broker has the records")
        }
        Cause::NoInSyncReplica => {
            let effect = "no in-sync replica is left, and no other may become the leader";
            decided(topic_setting("unclean.leader.election.enable")?, effect)
        }
        Cause::UncleanElection => {
            let effect =
                "a replica that was not in sync leads: the records that it did not have are lost";
            decided(topic_setting("unclean.leader.election.enable")?, effect)
        }
        Cause::NotEnoughReplicas(left) => {
            let effect = format!("{left} in sync: writes with acks=all get NOT_ENOUGH_REPLICAS");
            decided(topic_setting(MIN_IN_SYNC)?, &effect)
        }
        Cause::NothingCommitted(left) => {
            let effect = format!("{left} in sync: since Kafka 3.7, consumers get no new records");
            decided(topic_setting(MIN_IN_SYNC)?, &effect)
        }
        Cause::ControllerElection => {
            let effect = "voters wait this long for the active controller; then they elect another \
                          one, which gives every broker a new session";
            decided(broker_setting("controller.quorum.fetch.timeout.ms", controller?)?, effect)
        }
        Cause::SessionTimeout(_) if let Some(controller) = controller => {
            let effect = "the controller fences a broker this long after its last heartbeat";
            decided(broker_setting("broker.session.timeout.ms", controller)?, effect)
        }
        Cause::SessionTimeout(owner) => session_timeout_setting(owner, measurement, cluster),
        Cause::ReplicaLag => {
            let setting = broker_setting("replica.lag.time.max.ms", cluster.brokers.first()?)?;
            decided(
                setting,
                "a silent replica stays in the ISR this long, and acks=all waits for it",
            )
        }
        Cause::ZooKeeperElection { silent } => {
            let server = cluster.zookeepers.first()?;
            let (tick, origin) = server_setting("tickTime", server);
            let effect = "the ensemble elects a new leader, and clients reconnect";
            if !silent {
                return decided((tick, origin), effect);
            }
            let (limit, _) = server_setting("syncLimit", server);
            let effect = format!("followers wait this long for a silent leader; then {effect}");
            decided((format!("{limit} × {tick}"), origin), &effect)
        }
        Cause::ControlledShutdown => {
            let effect = "other brokers take over before this one stops";
            decided(fact("controlled.shutdown.enable=true"), effect)
        }
        Cause::AcksNotAll => {
            let origin = Origin::Derived("set by the producer".to_owned());
            let effect = "records that followers had not fetched are lost with the leader";
            decided(("acks=1".to_owned(), Some(origin)), effect)
        }
        Cause::RequestTimeout => {
            let origin = Origin::Default("clients".to_owned());
            let setting = "request.timeout.ms=30000".to_owned();
            decided((setting, Some(origin)), "a client waits this long for a silent broker")
        }
        Cause::FormerSessionAlive(owner) => {
            let session = session_timeout_setting(owner, measurement, cluster)?;
            let effect = "a restarted broker cannot start this long, because of its old session";
            decided((session.setting, session.origin), effect)
        }
        Cause::SilentNode => {
            let effect =
                "a command that is sent or forwarded to a silent node waits for one of them";
            decided(fact("the timeouts of connections and requests"), effect)
        }
        Cause::AwaitedReturn => None,
    }
}

/// A setting with its value (`min.insync.replicas=2`), and its origin.
type SettingWithOrigin = (String, Option<Origin>);

/// The number of voting servers, and how many of them form a quorum.
fn quorum_setting(measurement: &Measurement, cluster: &Cluster) -> DecidingSetting {
    let end = &measurement.final_state;
    let voters = end.voters.max(1);
    let mut lines = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    let origin = lines.find(|line| line.key.starts_with("server.")).map(|line| line.origin.clone());
    let (setting, origin, noun) = match cluster.kafka_nodes().find(|one| one.is_kraft()) {
        Some(node) => match node.property("controller.quorum.voters") {
            Some(line) => (line.key.clone(), Some(line.origin.clone()), "controllers"),
            None => ("the voters of the dynamic quorum".to_owned(), None, "controllers"),
        },
        None => (format!("server.1 to server.{voters}"), origin, "ZooKeepers"),
    };
    let nothing = "nothing is decided or changed";
    if voters == 1 {
        let setting =
            if cluster.is_kraft() { "a single voter" } else { "one standalone ZooKeeper" }
                .to_owned();
        return DecidingSetting { setting, origin, effect: format!("without it {nothing}") };
    }
    let left = match end.servers_up.as_slice() {
        [] => "none is left".to_owned(),
        [one] => format!("only {one} is left"),
        some => format!("{} are left", some.len()),
    };
    let consequence = match (end.quorum, measurement.returned_at) {
        (true, Some(_)) => format!(": without it {nothing}"),
        (true, None) => format!(", {left}"),
        (false, _) => format!(", {left}: {nothing}"),
    };
    let majority = zookeeper::quorum::majority_of(voters);
    let effect = format!("{majority} of {voters} {noun} are a quorum{consequence}");
    DecidingSetting { setting, origin, effect }
}

/// How long it takes to detect a dead broker: the session timeout that it requests, within the
/// limits of the ZooKeeper server.
fn session_timeout_setting(
    owner: &str,
    measurement: &Measurement,
    cluster: &Cluster,
) -> Option<DecidingSetting> {
    let broker = cluster.brokers.iter().find(|broker| broker.name == owner)?;
    let (setting, origin) = broker_setting("zookeeper.session.timeout.ms", broker)?;
    let effect = "a dead broker counts as alive this long".to_owned();
    let granted = measurement.session_timeouts.get(owner).copied()?;
    let requested: u64 = setting.rsplit_once('=')?.1.parse().ok()?;
    if granted == requested {
        return Some(DecidingSetting { setting, origin, effect });
    }
    let bound = if granted < requested { "maxSessionTimeout" } else { "minSessionTimeout" };
    let servers = &cluster.zookeepers;
    let (limit, origin) = match servers.iter().find_map(|one| line(bound, &one.properties)) {
        Some(line) => (bound, Some(line.origin.clone())),
        None => ("tickTime", server_setting("tickTime", servers.first()?).1),
    };
    let setting = format!("session of {granted} ms by {limit}");
    Some(DecidingSetting { setting, origin, effect: format!("{effect} (it asks for {requested})") })
}

/// `min.insync.replicas` of the topic.
pub fn min_in_sync(topic: &TestTopic, cluster: &Cluster) -> Option<usize> {
    let (setting, _) = topic_setting(MIN_IN_SYNC, topic, cluster)?;
    setting.rsplit_once('=')?.1.parse().ok()
}

/// The config of the topic, or else the broker's default for all topics.
fn topic_setting(
    key: &str,
    TestTopic { topic, .. }: &TestTopic,
    cluster: &Cluster,
) -> Option<SettingWithOrigin> {
    match topic.config.get(key) {
        Some(value) => {
            let origin = Origin::Derived(format!("topic {}", topic.name));
            Some((format!("{key}={value}"), Some(origin)))
        }
        None => broker_setting(key, deciding_node(key, cluster)?),
    }
}

/// The node whose default for all topics counts. A KRaft controller elects leaders by its own
/// settings, and since 4.1 its `min.insync.replicas` holds for the cluster (KIP-966).
pub fn deciding_node<'c>(key: &str, cluster: &'c Cluster) -> Option<&'c Broker> {
    let mut controllers = cluster.all_controllers();
    let controller = controllers.find(|one| key != MIN_IN_SYNC || one.preset >= Preset::V4_1);
    controller.or(cluster.brokers.first())
}

/// A broker setting from its `server.properties`, or the default of its version.
fn broker_setting(key: &str, broker: &Broker) -> Option<SettingWithOrigin> {
    if let Some(line) = line(key, &broker.properties) {
        return Some((format!("{key}={}", line.value), Some(line.origin.clone())));
    }
    let value = broker_key_default(key, broker.preset)?;
    let software = match broker.preset.name() {
        "fixed" => "Kafka".to_owned(),
        version => format!("Kafka {version}"),
    };
    Some((format!("{key}={value}"), Some(Origin::Default(software))))
}

fn server_setting(key: &str, server: &ZooKeeper) -> SettingWithOrigin {
    match line(key, &server.properties) {
        Some(line) => (format!("{key}={}", line.value), Some(line.origin.clone())),
        None => {
            let default = if key == "tickTime" { "3000" } else { "" };
            (format!("{key}={default}"), Some(Origin::Default("ZooKeeper".to_owned())))
        }
    }
}

/// The last line with this key, which overrides earlier ones.
fn line<'p>(key: &str, properties: &'p [Property]) -> Option<&'p Property> {
    properties.iter().rfind(|property| property.key == key)
}
