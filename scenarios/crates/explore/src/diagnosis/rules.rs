//! The rule or setting behind each obstacle of a client, with its value and origin in this cluster.

use broker::config::broker_key_default;
use cluster::{Broker, Cluster, Origin, Property, ZooKeeper};
use history::MetadataOwner;
use history::kafka::ObservedKafkaClient;
use history::waits::INTERRUPTION_MIN;
use invariants::obstacles::Obstacle;
use kafka_client::GroupProtocol;
use kafka_wire::error::ErrorCode;
use machine::{Duration, Instant};
use report::diagnosis::DecidingSetting;
use runner::deploy::Deployment;
use world::NodeId;

pub use cluster::{MIN_IN_SYNC, UNCLEAN_ELECTION};

pub const REPLICA_LAG: &str = "replica.lag.time.max.ms";

/// A time in which a client waited.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    pub client: NodeId,
    /// An index into the partitions of the history; `None` for all.
    pub partition: Option<usize>,
    pub from: Instant,
    /// `None` if it lasted to the end of the run.
    pub to: Option<Instant>,
}

/// An obstacle that decided the length of a wait.
#[derive(Clone, Debug)]
pub struct Hindrance {
    pub obstacle: Obstacle,
    /// The topic in which it lay.
    pub topic: Option<String>,
    pub rule: DecidingSetting,
    /// The `session.timeout.ms` that the rule names, if it names that of a classic group.
    pub member_session: Option<Duration>,
    pub lasted: Duration,
    /// Whether it was still there at the end of the run.
    pub remains: bool,
    seen_at: Instant,
}

impl Hindrance {
    /// Whether it goes away without anybody's help.
    pub fn passes(&self) -> bool {
        use Obstacle::{
            BrokerSession, BrokerStarts, MemberSession, Rebalance, ReplicaLag, RequestTimeout,
        };
        matches!(
            self.obstacle,
            BrokerSession(_)
                | BrokerStarts(_)
                | MemberSession
                | Rebalance
                | ReplicaLag
                | RequestTimeout
                | Obstacle::OldAddress(_)
        )
    }
}

/// What decided the length of a wait, in order. Of a wait that never ends, it is what remains.
pub fn hindrances(wait: &Wait, deployment: &Deployment, cluster: &Cluster) -> Vec<Hindrance> {
    let history = &deployment.history;
    let to = wait.to.unwrap_or(history.now);
    let mut intervals: Vec<_> =
        deployment.obstacles.between(wait.client, wait.partition, wait.from, to).collect();
    intervals.sort_by_key(|interval| interval.from);
    let mut all: Vec<Hindrance> = Vec::new();
    for interval in intervals {
        let cluster = &*deployment.cluster_at(interval.to, cluster);
        let rules = Rules { deployment, cluster, client: wait.client };
        let topic = interval.found_in.map(|it| history.kafka.partitions[it].name.topic.to_string());
        let has_one_replica = |it: usize| history.kafka.partitions[it].assigned_replicas.len() == 1;
        let rule = match interval.obstacle {
            // With another replica, nobody would wait for the start.
            Obstacle::BrokerStarts(_) if interval.found_in.is_some_and(has_one_replica) => {
                rules.of(Obstacle::OnlyReplica, topic.as_deref())
            }
            obstacle => rules.of(obstacle, topic.as_deref()),
        };
        let index = all.iter().position(|it| it.rule.setting == rule.setting).unwrap_or(all.len());
        if index == all.len() {
            all.push(Hindrance {
                obstacle: interval.obstacle,
                topic,
                rule,
                member_session: rules.classic_session(interval.obstacle),
                lasted: Duration::ZERO,
                remains: false,
                seen_at: interval.from,
            });
        } else if interval.to > all[index].seen_at {
            all[index].obstacle = interval.obstacle;
            all[index].rule = rule;
        }
        let known = &mut all[index];
        known.lasted = known.lasted + interval.to.duration_since(interval.from.max(known.seen_at));
        known.seen_at = known.seen_at.max(interval.to);
        known.remains |= wait.to.is_none() && interval.to == to;
    }
    let longest = all.iter().map(|it| it.lasted).max().unwrap_or_default();
    let has_reason = all
        .iter()
        .any(|it| it.obstacle != Obstacle::None && it.lasted.saturating_mul(4) >= longest);
    all.retain(|it| {
        let is_long = it.lasted == longest || it.lasted > INTERRUPTION_MIN;
        let counts = if wait.to.is_none() { it.remains } else { is_long };
        counts && (it.obstacle != Obstacle::None || !has_reason || it.lasted == longest)
    });
    all
}

/// A setting with its value, and its origin.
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

/// What is left as a reason when nothing in the cluster stands in the way.
pub fn no_obstacle() -> DecidingSetting {
    let effect = "the client may be backing off, looking for a leader, or working off a backlog";
    fact("nothing that was found in the cluster", effect)
}

struct Rules<'a> {
    deployment: &'a Deployment,
    cluster: &'a Cluster,
    client: NodeId,
}

impl Rules<'_> {
    fn of(&self, obstacle: Obstacle, topic: Option<&str>) -> DecidingSetting {
        let Self { deployment, cluster, .. } = *self;
        let name = |node| deployment.world.name_of(node);
        let topic_name = topic.unwrap_or("the topic");
        match obstacle {
            Obstacle::RequestFault => {
                fact("a fault of its requests", "a step drops, delays or refuses them")
            }
            Obstacle::NoQuorum { running, voters, first } => {
                let left = match (running, first) {
                    (1, Some(node)) => format!("only {} is left", name(node)),
                    (0, _) => "none is left".to_owned(),
                    _ => format!("{running} are left together"),
                };
                quorum(
                    self.owner(),
                    voters,
                    &format!("{left}: nothing is decided or changed"),
                    cluster,
                )
            }
            Obstacle::Election { is_silent } => self.election(is_silent),
            Obstacle::NoBroker => fact(
                format!("brokers={}", cluster.brokers.len()),
                "none is left, whatever the settings",
            ),
            Obstacle::NoPartition => fact(
                "a missing topic",
                format!("{topic_name} does not exist, or lacks the partition"),
            ),
            Obstacle::OnlyReplica => {
                let origin = Origin::Derived(format!("topic {topic_name}"));
                let setting = Setting { key: "replication-factor", value: "1".to_owned(), origin };
                setting.decides("no other broker has the records")
            }
            Obstacle::NoReplica => fact(
                "the loss of all replicas",
                format!("no broker with a replica of {topic_name} is left, whatever the settings"),
            ),
            Obstacle::Rejected(ErrorCode::MESSAGE_TOO_LARGE) => {
                let own = deployment.history.kafka.topic_config(topic_name, "max.message.bytes");
                let key = if own.is_some() { "max.message.bytes" } else { "message.max.bytes" };
                topic_setting(key, topic_name, own, cluster)
                    .decides("the leader rejects larger batches with MESSAGE_TOO_LARGE")
            }
            Obstacle::Rejected(code) => {
                fact(code.to_string(), "the leader rejects the records, and they are not retried")
            }
            Obstacle::KnownBrokersLost => fact(
                "the client's metadata",
                "all brokers in it are down, and the client does not return to its bootstrap \
                 servers (KIP-899)",
            ),
            Obstacle::NoInSyncReplica => self
                .topic_setting(UNCLEAN_ELECTION, topic_name)
                .decides("no in-sync replica is left, and electing another one would lose records"),
            Obstacle::NotEnoughReplicas { in_sync, configured, refuses } => {
                let setting = self.topic_setting(MIN_IN_SYNC, topic_name);
                let effect = if refuses {
                    "writes with acks=all wait, and then get NOT_ENOUGH_REPLICAS"
                } else {
                    "since Kafka 3.7, consumers get no new records"
                };
                Setting { value: configured.to_string(), ..setting }
                    .decides(format!("with {in_sync} in sync, {effect}"))
            }
            Obstacle::BrokerSession(node) => self.session(node, None),
            Obstacle::FormerSession(node) => {
                let effect = "a broker that is restarted sooner exits, because of its old session";
                self.session(node, Some(effect))
            }
            Obstacle::BrokerStarts(node) => fact(
                "the start of a broker",
                format!("{} loads its logs and registers", name(node)),
            ),
            Obstacle::CutFromQuorum => {
                fact("the brokers' network", "no replica that could lead reaches the quorum")
            }
            Obstacle::NotElected(node) => fact(
                "a missing election",
                format!(
                    "{} is registered and could lead {topic_name}, but the controller does not \
                     elect it",
                    name(node)
                ),
            ),
            Obstacle::ReplicaLag => broker_setting(REPLICA_LAG, &cluster.brokers[0])
                .decides("a silent replica stays in the ISR this long, and nothing is committed"),
            Obstacle::Unreachable(node) => fact(
                "the client's network",
                format!(
                    "it cannot reach {}, and the cluster has no reason to replace that",
                    name(node)
                ),
            ),
            Obstacle::OldAddress(node) => fact(
                format!("dns-cache={}", cluster.hardware.dns_cache),
                format!("{} has a new address, and its name leads to the old one", name(node)),
            ),
            Obstacle::SlowNode(node) => fact(
                format!("the speed of {}", name(node)),
                "its processor, disk or links are slow or stuck, but it stays in the cluster",
            ),
            Obstacle::RequestTimeout => self.request_timeout(),
            Obstacle::Rebalance => match self.consumer().protocol {
                GroupProtocol::Eager => fact(
                    "a rebalance of the group",
                    "nobody reads until all members have joined again, or their sessions have \
                     ended",
                ),
                GroupProtocol::Cooperative => fact(
                    "a rebalance of the group",
                    "a partition that moves waits until all members have joined again, twice",
                ),
                GroupProtocol::Consumer { .. } => broker_setting(
                    "group.consumer.heartbeat.interval.ms",
                    &cluster.brokers[0],
                )
                .decides(
                    "a partition that moves waits for a heartbeat of its old owner, and one \
                     of its new owner",
                ),
            },
            Obstacle::MemberSession => {
                let setting = match self.consumer().protocol {
                    GroupProtocol::Consumer { .. } => {
                        broker_setting("group.consumer.session.timeout.ms", &cluster.brokers[0])
                    }
                    _ => consumer_setting("session.timeout.ms", self.consumer().session_timeout),
                };
                setting.decides("a member that is gone keeps its partitions this long")
            }
            Obstacle::PollInterval => consumer_setting(
                "max.poll.interval.ms",
                self.consumer().poll_interval_max,
            )
            .decides(
                "the application needs longer between two polls, so it leaves its group and gets \
                 the same records again. Lower max.poll.records",
            ),
            Obstacle::BusyApplication => fact(
                format!("processing-time={}", self.consumer().processing_time),
                "the application is still busy with earlier records",
            ),
            Obstacle::RefusedByGroup(code) => fact(
                code.to_string(),
                "the coordinator refuses the consumer: its settings do not fit those of the brokers",
            ),
            Obstacle::UnreachableReadReplica(node) => fact(
                "client.rack",
                format!(
                    "the leader sends the consumer to {}, which it cannot reach, for as long as \
                     that follower is in sync",
                    name(node)
                ),
            ),
            Obstacle::StaleReadReplica(node) => consumer_setting(
                "metadata.max.age.ms",
                self.consumer().metadata_age_max,
            )
            .decides(format!(
                "a consumer with client.rack stays this long with the follower on {}, which \
                     gives it nothing",
                name(node)
            )),
            Obstacle::ClientExited => fact(
                format!("the exit of {}", name(self.client)),
                "it has ended with an error, and nothing starts it again",
            ),
            Obstacle::CorruptRecords => fact(
                "a corrupt disk",
                format!("it has a replica of {topic_name}, and consumers stop at a damaged batch"),
            ),
            Obstacle::OpenTransaction => fact(
                "isolation.level=read_committed",
                "nothing is read beyond an open transaction, until it ends or times out",
            ),
            Obstacle::None => self.dead_bootstrap_servers().unwrap_or_else(no_obstacle),
        }
    }

    /// For a process that has never reached a broker.
    fn dead_bootstrap_servers(&self) -> Option<DecidingSetting> {
        let client = self.deployment.history.kafka.client_on(self.client)?;
        let value = self.deployment.dead_bootstrap_servers(self.client)?.join(",");
        let origin = Origin::Derived("the client".to_owned());
        let setting = Setting { key: "bootstrap.servers", value, origin };
        (!client.waits.has_worked()).then(|| setting.decides("none of these brokers runs"))
    }

    fn classic_session(&self, obstacle: Obstacle) -> Option<Duration> {
        let member = (obstacle == Obstacle::MemberSession).then(|| self.consumer())?;
        (!member.has_consumer_protocol).then_some(member.session_timeout)
    }

    fn consumer(&self) -> &ObservedKafkaClient {
        self.deployment.history.kafka.client_on(self.client).expect("it has waited as a consumer")
    }

    fn owner(&self) -> MetadataOwner {
        self.deployment.history.kafka.metadata_owner()
    }

    fn election(&self, is_silent: bool) -> DecidingSetting {
        if let Some(controller) = self.cluster.all_controllers().next() {
            return broker_setting("controller.quorum.fetch.timeout.ms", controller).decides(
                "voters wait this long for the active controller; then they elect another one, \
                 which gives every broker a new session",
            );
        }
        let server = &self.cluster.zookeepers[0];
        let effect = "the ensemble elects a new leader, and clients reconnect";
        let tick = server_setting("tickTime", server);
        if !is_silent {
            return tick.decides(effect);
        }
        let limit = server_setting("syncLimit", server).value;
        let tick =
            tick.decides(format!("followers wait this long for a silent leader; then {effect}"));
        let setting = format!("syncLimit={limit} × {}", tick.setting);
        DecidingSetting::new(setting, tick.origin, tick.effect)
    }

    /// How long a broker that is away counts as alive. With ZooKeeper, that is the timeout that it
    /// asks for, within the limits of the server.
    fn session(&self, node: NodeId, effect: Option<&str>) -> DecidingSetting {
        let name = self.deployment.world.name_of(node);
        let setting = session_setting(self.cluster, Some(name));
        if self.owner() == MetadataOwner::KRaft {
            return setting
                .decides(effect.unwrap_or(
                    "the controller fences a broker this long after its last heartbeat",
                ));
        }
        let effect = effect.unwrap_or("a dead broker counts as alive this long");
        let broker = self.deployment.history.kafka.broker_on(node);
        let granted = broker.and_then(|broker| broker.granted_session_timeout_ms);
        let both = granted.zip(setting.value.parse::<u64>().ok());
        let Some((granted, requested)) = both.filter(|(granted, requested)| granted != requested)
        else {
            return setting.decides(effect);
        };
        let bound = if granted < requested { "maxSessionTimeout" } else { "minSessionTimeout" };
        let servers = &self.cluster.zookeepers;
        let (limit, origin) = match servers.iter().find_map(|one| line(bound, &one.properties)) {
            Some(line) => (bound, line.origin.clone()),
            None => ("tickTime", server_setting("tickTime", &servers[0]).origin),
        };
        DecidingSetting::new(
            format!("session of {granted} ms by {limit}"),
            Some(origin),
            format!("{effect} (it asks for {requested})"),
        )
    }

    fn request_timeout(&self) -> DecidingSetting {
        let client = self.deployment.history.kafka.client_on(self.client);
        let Some(client) = client.filter(|client| client.topic.is_some()) else {
            let effect = "a request that goes to a silent node waits for one of them";
            return fact("the timeouts of connections and requests", effect);
        };
        let value = client.request_timeout.as_millis().to_string();
        let origin = Origin::Derived("the client".to_owned());
        Setting { key: "request.timeout.ms", value, origin }
            .decides("a client waits this long for a silent broker")
    }

    fn topic_setting(&self, key: &'static str, topic: &str) -> Setting {
        topic_setting(
            key,
            topic,
            self.deployment.history.kafka.topic_config(topic, key),
            self.cluster,
        )
    }
}

/// The number of voters and how many of them form a quorum, followed by `consequence`.
pub fn quorum(
    owner: MetadataOwner,
    voters: usize,
    consequence: &str,
    cluster: &Cluster,
) -> DecidingSetting {
    let (setting, line, noun, single) = match owner {
        MetadataOwner::KRaft => {
            let line = cluster.kafka_nodes().find_map(|it| it.property("controller.quorum.voters"));
            let setting = line.map_or("the voters of the dynamic quorum", |line| &line.key);
            (setting.to_owned(), line, "controllers", "a single voter")
        }
        MetadataOwner::ZooKeeper => {
            let mut lines = cluster.zookeepers.iter().flat_map(|server| &server.properties);
            let line = lines.find(|line| line.key.starts_with("server."));
            (format!("server.1 to server.{voters}"), line, "ZooKeepers", "one standalone ZooKeeper")
        }
    };
    let origin = line.map(|line| line.origin.clone());
    if voters <= 1 {
        return fact(single, "without it nothing is decided or changed").with_origin(origin);
    }
    let mut lines = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    if let Some(group) = lines.find(|line| line.key.starts_with("group.")) {
        let rule = "a quorum is a majority of the groups, each with a majority of its own weight";
        let decided = fact("the groups of zoo.cfg", format!("{rule}; {consequence}"));
        return decided.with_origin(Some(group.origin.clone()));
    }
    let majority = zookeeper::quorum::majority_of(voters);
    let effect = format!("{majority} of {voters} {noun} are a quorum, {consequence}");
    DecidingSetting::new(setting, origin, effect)
}

/// The session timeout of a broker, or of the first one.
pub fn session_setting(cluster: &Cluster, broker: Option<&str>) -> Setting {
    if let Some(controller) = cluster.all_controllers().next() {
        return broker_setting("broker.session.timeout.ms", controller);
    }
    let named = cluster.brokers.iter().find(|one| Some(one.name.as_str()) == broker);
    broker_setting("zookeeper.session.timeout.ms", named.unwrap_or(&cluster.brokers[0]))
}

/// The value that a topic has itself, or else the default for all topics.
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
        return Setting { key, value: line.value.clone(), origin: line.origin.clone() };
    }
    let value =
        broker_key_default(key, broker.release).expect("the settings of rules have defaults");
    let software = format!("Kafka {}", broker.release);
    Setting { key, value: value.to_string(), origin: Origin::Default(software) }
}

fn server_setting(key: &'static str, server: &ZooKeeper) -> Setting {
    match line(key, &server.properties) {
        Some(line) => Setting { key, value: line.value.clone(), origin: line.origin.clone() },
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
    let origin = Origin::Derived("the consumers".to_owned());
    Setting { key, value: value.as_millis().to_string(), origin }
}
