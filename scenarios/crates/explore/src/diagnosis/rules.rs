//! Maps each blocker (a cluster state that keeps a client waiting) to the setting or condition
//! behind it, with the setting's value and origin in this cluster.

use broker::config::broker_key_default;
use cluster::{Broker, Cluster, Origin, Property, ZooKeeper};
use history::MetadataOwner;
use history::faults::FaultKind;
use history::kafka::ObservedKafkaClient;
use history::waits::OUTAGE_MIN;
use invariants::blockers::Blocker;
use kafka_client::GroupProtocol;
use kafka_wire::error::ErrorCode;
use machine::{Duration, Instant};
use report::diagnosis::DecidingSetting;
use report::style::format_bytes;
use runner::deploy::{Deployment, PlatformKill};
use world::NodeId;

pub use cluster::{MIN_IN_SYNC, UNCLEAN_ELECTION};

pub const REPLICA_LAG: &str = "replica.lag.time.max.ms";
const DYNAMIC_CONFIG: &str = "dynamic broker config, set by a step";

/// A period in which a client waited.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    pub client: NodeId,
    /// An index into the partitions of the history; `None` for all partitions.
    pub partition: Option<usize>,
    pub from: Instant,
    /// The end of the wait; `None` if it lasted until the end of the run.
    pub to: Option<Instant>,
}

/// A blocker that determined the duration of a wait.
#[derive(Clone, Debug)]
pub struct DecidingBlocker {
    pub blocker: Blocker,
    /// The topic in which the blocker was found.
    pub topic: Option<String>,
    pub rule: DecidingSetting,
    /// The `session.timeout.ms` value, if `rule` refers to the session timeout of a classic
    /// consumer group.
    pub member_session: Option<Duration>,
    /// Why the platform killed the broker, if the blocker is the log recovery that followed.
    pub kill: Option<PlatformKill>,
    pub lasted: Duration,
    /// Whether the blocker was still present at the end of the run.
    pub remains: bool,
    seen_at: Instant,
}

impl DecidingBlocker {
    /// Whether the blocker clears without operator intervention.
    pub fn passes(&self) -> bool {
        use Blocker::{
            BrokerSession, BrokerStarts, MemberSession, Rebalance, ReplicaLag, RequestTimeout,
        };
        matches!(
            self.blocker,
            BrokerSession(_)
                | BrokerStarts(_)
                | MemberSession
                | Rebalance
                | ReplicaLag
                | RequestTimeout
                | Blocker::OldAddress(_)
                | Blocker::LogRecovery(_)
        )
    }
}

/// Returns the blockers that determined the duration of a wait, in chronological order. For a wait
/// that never ends, returns the blockers that remain at the end of the run.
pub fn deciding_blockers(
    wait: &Wait,
    deployment: &Deployment,
    cluster: &Cluster,
) -> Vec<DecidingBlocker> {
    let history = &deployment.history;
    let to = wait.to.unwrap_or(history.now);
    let mut intervals: Vec<_> =
        deployment.blockers.between(wait.client, wait.partition, wait.from, to).collect();
    intervals.sort_by_key(|interval| interval.from);
    let mut all: Vec<DecidingBlocker> = Vec::new();
    for interval in intervals {
        let cluster = &*deployment.cluster_at(interval.to, cluster);
        let rules = Rules { deployment, cluster, client: wait.client, at: interval.to };
        let topic =
            interval.found_in.map(|index| history.kafka.partitions[index].name.topic.to_string());
        let has_one_replica =
            |index: usize| history.kafka.partitions[index].assigned_replicas.len() == 1;
        let rule = match interval.blocker {
            // With a second replica, clients would not have to wait for the broker to start.
            Blocker::BrokerStarts(_) if interval.found_in.is_some_and(has_one_replica) => {
                rules.of(Blocker::OnlyReplica, topic.as_deref())
            }
            blocker => rules.of(blocker, topic.as_deref()),
        };
        let index =
            all.iter().position(|known| known.rule.setting == rule.setting).unwrap_or(all.len());
        if index == all.len() {
            all.push(DecidingBlocker {
                blocker: interval.blocker,
                topic,
                rule,
                member_session: rules.classic_session(interval.blocker),
                kill: rules.kill_before(interval.blocker),
                lasted: Duration::ZERO,
                remains: false,
                seen_at: interval.from,
            });
        } else if interval.to > all[index].seen_at {
            all[index].blocker = interval.blocker;
            all[index].rule = rule;
        }
        let known = &mut all[index];
        known.lasted = known.lasted + interval.to.duration_since(interval.from.max(known.seen_at));
        known.seen_at = known.seen_at.max(interval.to);
        known.remains |= wait.to.is_none() && interval.to == to;
    }
    let longest = all.iter().map(|known| known.lasted).max().unwrap_or_default();
    let has_reason = all
        .iter()
        .any(|known| known.blocker != Blocker::None && known.lasted.saturating_mul(4) >= longest);
    all.retain(|known| {
        let is_long = known.lasted == longest || known.lasted > OUTAGE_MIN;
        let counts = if wait.to.is_none() { known.remains } else { is_long };
        counts && (known.blocker != Blocker::None || !has_reason || known.lasted == longest)
    });
    all
}

/// A setting with its value and origin.
#[derive(Clone, Debug)]
pub struct Setting {
    pub key: &'static str,
    pub value: String,
    origin: Origin,
}

impl Setting {
    pub fn decides(self, effect: impl Into<String>) -> DecidingSetting {
        let setting = format!("{}={}", self.key, self.value);
        DecidingSetting::new(setting, Some(self.origin), effect.into())
    }
}

pub fn fact(fact: impl Into<String>, effect: impl Into<String>) -> DecidingSetting {
    DecidingSetting::new(fact.into(), None, effect.into())
}

/// The fallback reason if no blocker was found in the cluster.
pub fn no_blocker() -> DecidingSetting {
    let effect = "the client may be backing off, looking up a leader or catching up on a backlog";
    fact("nothing in the cluster explains the duration", effect)
}

struct Rules<'a> {
    deployment: &'a Deployment,
    cluster: &'a Cluster,
    client: NodeId,
    /// When the blocker was last observed.
    at: Instant,
}

impl Rules<'_> {
    fn of(&self, blocker: Blocker, topic: Option<&str>) -> DecidingSetting {
        let Self { deployment, cluster, .. } = *self;
        let name = |node| deployment.world.name_of(node);
        let topic_name = topic.unwrap_or("the topic");
        match blocker {
            Blocker::RequestFault => fact(
                "injected request fault",
                "a step drops, delays or rejects the client's requests",
            ),
            Blocker::NoQuorum { running, voters, first } => {
                let left = match (running, first) {
                    (1, Some(node)) => format!("only {} is available", name(node)),
                    (0, _) => "none is available".to_owned(),
                    _ => format!("only {running} nodes can reach each other"),
                };
                quorum(self.owner(), voters, &format!("{left}, so metadata cannot change"), cluster)
            }
            Blocker::Election { is_silent } => self.election(is_silent),
            Blocker::NoController => self.no_controller(),
            Blocker::NoBroker => {
                fact("no broker is available", "no configuration change would help")
            }
            Blocker::NoPartition => fact(
                "missing topic",
                format!("{topic_name} or the requested partition does not exist"),
            ),
            Blocker::OnlyReplica => {
                let origin = Origin::Derived(format!("topic {topic_name}"));
                let setting = Setting { key: "replication-factor", value: "1".to_owned(), origin };
                setting.decides("no other broker has the records")
            }
            Blocker::NoReplica => fact(
                "all replicas offline",
                format!(
                    "no broker with a replica of {topic_name} is available, and no configuration \
                     change would help"
                ),
            ),
            Blocker::Rejected(ErrorCode::MESSAGE_TOO_LARGE) => {
                let own = deployment.history.kafka.topic_config(topic_name, "max.message.bytes");
                let key = if own.is_some() { "max.message.bytes" } else { "message.max.bytes" };
                self.topic_setting(key, topic_name)
                    .decides("the leader rejects larger batches with MESSAGE_TOO_LARGE")
            }
            Blocker::Rejected(code) => {
                fact(code.to_string(), "the leader rejects the records, and they are not retried")
            }
            Blocker::KnownBrokersLost => fact(
                "stale client metadata",
                "all brokers in the client's metadata are down, and the client does not fall \
                 back to its bootstrap servers (KIP-899)",
            ),
            Blocker::NoInSyncReplica => {
                let setting = self.topic_setting(UNCLEAN_ELECTION, topic_name);
                // This is the value at the end of the run, which a step may have changed.
                let effect = if setting.value == "true" {
                    "no in-sync replica is available, and this setting has not yet led to the \
                     election of an out-of-sync replica"
                } else {
                    "no in-sync replica is available, and electing an out-of-sync replica would \
                     lose records"
                };
                setting.decides(effect)
            }
            Blocker::NotEnoughReplicas { in_sync, configured, refuses } => {
                let setting = self.topic_setting(MIN_IN_SYNC, topic_name);
                let effect = if refuses {
                    "writes with acks=all stall, or fail with NOT_ENOUGH_REPLICAS"
                } else {
                    "consumers get no new records (since Kafka 3.7)"
                };
                let is_dynamic = setting.origin == Origin::Derived(DYNAMIC_CONFIG.to_owned());
                let value = if is_dynamic { setting.value } else { configured.to_string() };
                Setting { value, ..setting }
                    .decides(format!("with an ISR size of {in_sync}, {effect}"))
            }
            Blocker::BrokerSession(node) => self.session(node, None),
            Blocker::FormerSession(node) => {
                let effect =
                    "a broker that restarts before its old session expires exits on startup";
                self.session(node, Some(effect))
            }
            Blocker::BrokerStarts(node) => {
                fact("broker startup", format!("{} must load its logs and register", name(node)))
            }
            Blocker::LogRecovery(node) => self.log_recovery(blocker, name(node)),
            Blocker::DiskFull(node) => fact(
                "full disk",
                format!("the data on {} has filled its disk, so the broker cannot run", name(node)),
            ),
            Blocker::NetworkSaturated(node) => {
                let speed = format_bytes(cluster.hardware.host_speed.unwrap_or_default());
                fact(
                    format!("network bandwidth ({speed}/s per broker)"),
                    format!("{} has more traffic than its network interface can carry", name(node)),
                )
            }
            Blocker::PartitionedFromQuorum => {
                fact("network partition", "no eligible leader can reach the metadata quorum")
            }
            Blocker::NotElected(node) => fact(
                "no leader election",
                format!(
                    "{} is registered and could lead a partition of {topic_name}, but the \
                     controller does not elect it",
                    name(node)
                ),
            ),
            Blocker::ReplicaLag => broker_setting(REPLICA_LAG, &cluster.brokers[0]).decides(
                "an unresponsive follower stays in the ISR and blocks commits until this timeout \
                 expires",
            ),
            Blocker::Unreachable(node) => fact(
                "client connectivity",
                format!(
                    "the client cannot reach {}, but the cluster considers that node healthy",
                    name(node)
                ),
            ),
            Blocker::OldAddress(node) => fact(
                format!("dns-cache={}", cluster.hardware.dns_cache),
                format!(
                    "{} has a new address, but its hostname still resolves to the old one",
                    name(node)
                ),
            ),
            Blocker::SlowNode(node) => fact(
                format!("slow node {}", name(node)),
                "its CPU, disk or network is slow or stalled, but it stays in the cluster",
            ),
            Blocker::RequestTimeout => self.request_timeout(),
            Blocker::Rebalance => match self.consumer().protocol {
                GroupProtocol::Eager => fact(
                    "consumer group rebalance",
                    "consumption stops until every member rejoins or its session expires",
                ),
                GroupProtocol::Cooperative => fact(
                    "consumer group rebalance",
                    "a reassigned partition is not consumed until all members have rejoined twice",
                ),
                GroupProtocol::Consumer { .. } => broker_setting(
                    "group.consumer.heartbeat.interval.ms",
                    &cluster.brokers[0],
                )
                .decides(
                    "a reassigned partition waits for one heartbeat from its old owner and one \
                     from its new owner",
                ),
            },
            Blocker::MemberSession => {
                let setting = match self.consumer().protocol {
                    GroupProtocol::Consumer { .. } => {
                        broker_setting("group.consumer.session.timeout.ms", &cluster.brokers[0])
                    }
                    _ => consumer_setting("session.timeout.ms", self.consumer().session_timeout),
                };
                setting.decides("a dead member keeps its partitions until its session expires")
            }
            Blocker::PollInterval => {
                consumer_setting("max.poll.interval.ms", self.consumer().poll_interval_max).decides(
                    "the time between polls exceeds this limit, so the application leaves the \
                     group and receives the same records again; try lowering max.poll.records",
                )
            }
            Blocker::BusyApplication => fact(
                format!("processing-time={}", self.consumer().processing_time),
                "the application is still busy with earlier records",
            ),
            Blocker::RejectedByGroup(code) => fact(
                code.to_string(),
                "the coordinator rejects the consumer because its settings are incompatible with \
                 the broker settings",
            ),
            Blocker::UnreachableReadReplica(node) => fact(
                "client.rack",
                format!(
                    "the consumer cannot reach {}, but the leader keeps selecting that follower \
                     as its read replica while it is in sync",
                    name(node)
                ),
            ),
            Blocker::StaleReadReplica(node) => {
                consumer_setting("metadata.max.age.ms", self.consumer().metadata_age_max).decides(
                    format!(
                        "until this timeout expires, a consumer with client.rack keeps fetching \
                         from the follower on {}, which returns no records",
                        name(node)
                    ),
                )
            }
            Blocker::ClientExited => fact(
                format!("{} exited", name(self.client)),
                "the client hit a fatal error and was not restarted",
            ),
            Blocker::CorruptRecords => fact(
                "disk corruption",
                format!("consumers cannot read past a corrupt batch in a replica of {topic_name}"),
            ),
            Blocker::OpenTransaction => fact(
                "isolation.level=read_committed",
                "consumers cannot read past an open transaction until it completes or times out",
            ),
            Blocker::None => self.dead_bootstrap_servers().unwrap_or_else(no_blocker),
        }
    }

    /// Why the platform killed the process that precedes a log recovery, if it did.
    fn kill_before(&self, blocker: Blocker) -> Option<PlatformKill> {
        let Blocker::LogRecovery(node) = blocker else { return None };
        let Deployment { history, platform_kills, .. } = self.deployment;
        let mut kills = platform_kills.iter();
        let (at, _, kill) = kills.rfind(|(at, killed, _)| *killed == node && *at <= self.at)?;
        let has_failed_since = history.faults.between(*at, self.at).any(|fault| {
            fault.node == node
                && fault.from > *at
                && matches!(fault.kind, FaultKind::Down | FaultKind::PowerLoss)
        });
        (!has_failed_since).then_some(*kill)
    }

    fn log_recovery(&self, blocker: Blocker, name: &str) -> DecidingSetting {
        match self.kill_before(blocker) {
            Some(PlatformKill::GracePeriod(period)) => fact(
                format!("grace-period={period}"),
                format!("{name} was killed before it had stopped, so it must recover its logs"),
            ),
            Some(PlatformKill::Unresponsive(limit)) => fact(
                format!("the liveness probe ({limit})"),
                format!("{name} was killed while unresponsive, so it must recover its logs"),
            ),
            Some(PlatformKill::SlowStartup(limit)) => fact(
                format!("the startup timeout of the liveness probe ({limit})"),
                format!("{name} was killed while starting, so its log recovery starts again"),
            ),
            None => fact(
                "log recovery",
                format!("{name} must recover its logs after an unclean shutdown"),
            ),
        }
    }

    /// Blames `bootstrap.servers` if the client never reached a broker and all listed brokers are
    /// down.
    fn dead_bootstrap_servers(&self) -> Option<DecidingSetting> {
        let client = self.deployment.history.kafka.client_on(self.client)?;
        let value = self.deployment.dead_bootstrap_servers(self.client)?.join(",");
        let origin = Origin::Derived("client config".to_owned());
        let setting = Setting { key: "bootstrap.servers", value, origin };
        (!client.waits.has_worked()).then(|| setting.decides("none of these brokers is running"))
    }

    fn classic_session(&self, blocker: Blocker) -> Option<Duration> {
        let member = (blocker == Blocker::MemberSession).then(|| self.consumer())?;
        (!member.has_consumer_protocol).then_some(member.session_timeout)
    }

    fn consumer(&self) -> &ObservedKafkaClient {
        self.deployment
            .history
            .kafka
            .client_on(self.client)
            .expect("only consumers have this blocker")
    }

    fn owner(&self) -> MetadataOwner {
        self.deployment.history.kafka.metadata_owner()
    }

    /// Names `zookeeper.connect` if it omits some of the ZooKeeper servers.
    fn no_controller(&self) -> DecidingSetting {
        const KEY: &str = "zookeeper.connect";
        let effect = "ZooKeeper has a quorum, but no broker has become the controller";
        let servers = self.cluster.zookeepers.len();
        for broker in &self.cluster.brokers {
            let Some(line) = broker.property(KEY) else { continue };
            let listed = line.value.split(',').count();
            if listed < servers {
                return broker_setting(KEY, broker).decides(format!(
                    "{effect}; this list has only {listed} of the {servers} ZooKeeper servers"
                ));
            }
        }
        fact("no active controller", effect)
    }

    fn election(&self, is_silent: bool) -> DecidingSetting {
        if let Some(controller) = self.cluster.all_controllers().next() {
            return broker_setting("controller.quorum.fetch.timeout.ms", controller).decides(
                "voters wait for this timeout before they elect a new active controller, which \
                 then restarts every broker's session timer",
            );
        }
        let server = &self.cluster.zookeepers[0];
        let effect = "the ensemble elects a new leader, and clients reconnect";
        let tick = server_setting("tickTime", server);
        if !is_silent {
            return tick.decides(effect);
        }
        let limit = server_setting("syncLimit", server).value;
        let tick = tick.decides(format!(
            "followers wait for an unresponsive leader until this timeout expires; then {effect}"
        ));
        let setting = format!("syncLimit={limit} × {}", tick.setting);
        DecidingSetting::new(setting, tick.origin, tick.effect)
    }

    /// The setting that determines how long an unresponsive broker stays registered. In ZooKeeper
    /// mode, this is the requested session timeout, clamped to the server's limits.
    fn session(&self, node: NodeId, effect: Option<&str>) -> DecidingSetting {
        let name = self.deployment.world.name_of(node);
        let setting = session_setting(self.cluster, Some(name));
        if self.owner() == MetadataOwner::KRaft {
            return setting.decides(effect.unwrap_or(
                "the controller fences a broker only after this time without a heartbeat",
            ));
        }
        let effect = effect.unwrap_or("a dead broker stays registered until its session expires");
        let broker = self.deployment.history.kafka.broker_on(node);
        let granted = broker.and_then(|broker| broker.granted_session_timeout_ms);
        let both = granted.zip(setting.value.parse::<u64>().ok());
        let Some((granted, requested)) = both.filter(|(granted, requested)| granted != requested)
        else {
            return setting.decides(effect);
        };
        let bound = if granted < requested { "maxSessionTimeout" } else { "minSessionTimeout" };
        let servers = &self.cluster.zookeepers;
        let (limit, origin) =
            match servers.iter().find_map(|server| line(bound, &server.properties)) {
                Some(line) => (bound, line.origin.clone()),
                None => ("tickTime", server_setting("tickTime", &servers[0]).origin),
            };
        DecidingSetting::new(
            format!("the negotiated session timeout ({granted} ms, limited by {limit})"),
            Some(origin),
            format!("{effect} (the broker requested {requested} ms)"),
        )
    }

    fn request_timeout(&self) -> DecidingSetting {
        let client = self.deployment.history.kafka.client_on(self.client);
        let Some(client) = client.filter(|client| client.topic.is_some()) else {
            let effect = "a request to an unresponsive node blocks until a timeout expires";
            return fact("connection and request timeouts", effect);
        };
        let value = client.request_timeout.as_millis().to_string();
        let origin = Origin::Derived("client config".to_owned());
        Setting { key: "request.timeout.ms", value, origin }
            .decides("the client waits for an unresponsive broker until this timeout expires")
    }

    fn topic_setting(&self, key: &'static str, topic: &str) -> Setting {
        let kafka = &self.deployment.history.kafka;
        match (kafka.topic_config(topic, key), kafka.limits.dynamic_config(key)) {
            (None, Some(value)) => Setting {
                key,
                value: value.to_owned(),
                origin: Origin::Derived(DYNAMIC_CONFIG.to_owned()),
            },
            (own, _) => topic_setting(key, topic, own, self.cluster),
        }
    }
}

/// Describes the number of voters and the quorum size, followed by `consequence`.
pub fn quorum(
    owner: MetadataOwner,
    voters: usize,
    consequence: &str,
    cluster: &Cluster,
) -> DecidingSetting {
    let (setting, line, noun, single) = match owner {
        MetadataOwner::KRaft => {
            let line =
                cluster.kafka_nodes().find_map(|node| node.property("controller.quorum.voters"));
            let setting = line.map_or("dynamic quorum voters", |line| &line.key);
            (setting.to_owned(), line, "controllers", "single voter")
        }
        MetadataOwner::ZooKeeper => {
            let mut lines = cluster.zookeepers.iter().flat_map(|server| &server.properties);
            let line = lines.find(|line| line.key.starts_with("server."));
            (
                format!("server.1 to server.{voters}"),
                line,
                "ZooKeeper servers",
                "standalone ZooKeeper",
            )
        }
    };
    let origin = line.map(|line| line.origin.clone());
    if voters <= 1 {
        return fact(single, "metadata cannot change while that server is down")
            .with_origin(origin);
    }
    let mut lines = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    if let Some(group) = lines.find(|line| line.key.starts_with("group.")) {
        let rule = "a quorum needs a weighted majority in a majority of the groups";
        let decided = fact("quorum groups in zoo.cfg", format!("{rule}; {consequence}"));
        return decided.with_origin(Some(group.origin.clone()));
    }
    let majority = zookeeper::quorum::majority_of(voters);
    let effect = format!("a quorum needs {majority} of {voters} {noun}; {consequence}");
    DecidingSetting::new(setting, origin, effect)
}

/// The session timeout setting of the named broker, or of the first broker by default.
pub fn session_setting(cluster: &Cluster, broker: Option<&str>) -> Setting {
    if let Some(controller) = cluster.all_controllers().next() {
        return broker_setting("broker.session.timeout.ms", controller);
    }
    let named = cluster.brokers.iter().find(|node| Some(node.name.as_str()) == broker);
    broker_setting("zookeeper.session.timeout.ms", named.unwrap_or(&cluster.brokers[0]))
}

/// The topic's override (`own`) or, if there is none, the cluster-wide default.
pub fn topic_setting(
    key: &'static str,
    topic: &str,
    own: Option<&str>,
    cluster: &Cluster,
) -> Setting {
    match own {
        Some(value) => Setting {
            key,
            value: value.to_owned(),
            origin: Origin::Derived(format!("topic {topic}")),
        },
        None => broker_setting(key, cluster.deciding_node(key).expect("topics need brokers")),
    }
}

/// A broker setting from its `server.properties`, or the default of its version.
pub fn broker_setting(key: &'static str, broker: &Broker) -> Setting {
    if let Some(line) = broker.property(key) {
        return Setting { key, value: line.value.to_string(), origin: line.origin.clone() };
    }
    let value =
        broker_key_default(key, broker.release).expect("the settings of rules have defaults");
    let software = format!("Kafka {}", broker.release);
    Setting { key, value: value.to_string(), origin: Origin::Default(software) }
}

fn server_setting(key: &'static str, server: &ZooKeeper) -> Setting {
    match line(key, &server.properties) {
        Some(line) => Setting { key, value: line.value.to_string(), origin: line.origin.clone() },
        None => {
            let value = if key == "tickTime" { "3000" } else { "" }.to_owned();
            Setting { key, value, origin: Origin::Default("ZooKeeper".to_owned()) }
        }
    }
}

/// The last line with this key, which overrides earlier ones.
fn line<'p>(key: &str, properties: &'p [Property]) -> Option<&'p Property> {
    properties.iter().rfind(|property| property.key == key)
}

fn consumer_setting(key: &'static str, value: Duration) -> Setting {
    let origin = Origin::Derived("consumer config".to_owned());
    Setting { key, value: value.as_millis().to_string(), origin }
}
