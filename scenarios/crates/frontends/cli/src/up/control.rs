//! The HTTP interface for injecting faults into a running cluster: `GET status`, and `POST
//! COMMAND/NODE` for the other `rehearsal ctl` commands. See `docs/how-to/local-cluster.md`.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use live::{LiveCluster, LiveHandle, NodeFaults};
use local_cluster::client;
use local_cluster::ready::ExpectedCluster;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use serde_json::json;
use zookeeper::id::SessionId;

use crate::http::{AuthorizedRequest, Response};

/// The timeout of the `wait` command.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// One node in the response to `GET status`.
#[derive(Deserialize, Serialize)]
pub struct LiveNodeStatus {
    pub node: String,
    pub address: SocketAddr,
    pub running: bool,
    pub paused: bool,
    pub isolated: bool,
    /// The injected disk latency, in seconds.
    pub disk_delay: f64,
    /// `controller` for the active controller, or the mode of a reachable ZooKeeper server.
    pub role: Option<String>,
}

impl LiveNodeStatus {
    fn is_reachable(&self) -> bool {
        self.running && !self.paused && !self.isolated
    }
}

#[derive(Clone)]
struct ControlledNode {
    name: String,
    address: SocketAddr,
    /// `None` for a KRaft controller or a ZooKeeper server.
    broker_id: Option<i32>,
}

pub struct ControlInterface {
    live: LiveHandle,
    /// The KRaft controllers or ZooKeeper servers first, then the brokers.
    nodes: Vec<ControlledNode>,
    expected: ExpectedCluster,
}

/// The topic and the partition in a selector such as `leader(orders-0)`.
fn parse_leader_selector(selector: &str) -> Option<(&str, &str)> {
    selector.strip_prefix("leader(")?.strip_suffix(')')?.rsplit_once('-')
}

/// The response to a request that conflicts with the current cluster state.
fn conflict(message: &str) -> Response {
    Response::error(409, message)
}

fn heal(faults: &mut NodeFaults) {
    faults.is_isolated = false;
    faults.disk_delay = Duration::ZERO;
}

impl ControlInterface {
    /// `servers` and `brokers` name the nodes of `expected`, in the same order.
    pub fn new(
        live: LiveHandle,
        servers: &[String],
        brokers: &[String],
        expected: ExpectedCluster,
    ) -> Self {
        assert_eq!(servers.len(), expected.servers.len(), "every server has a name");
        assert_eq!(brokers.len(), expected.brokers.len(), "every broker has a name");

        let mut nodes = Vec::new();
        for (name, &address) in servers.iter().zip(&expected.servers) {
            nodes.push(ControlledNode { name: name.clone(), address, broker_id: None });
        }
        for (name, (&id, &address)) in brokers.iter().zip(expected.brokers.iter()) {
            nodes.push(ControlledNode { name: name.clone(), address, broker_id: Some(id) });
        }
        Self { live, nodes, expected }
    }

    pub fn handle(&self, request: &AuthorizedRequest) -> Response {
        // A client may percent-encode the parentheses in `leader(orders-0)`.
        let path = percent_decode_str(&request.path).decode_utf8_lossy();
        let words: Vec<_> = path.trim_end_matches('/').split('/').collect();
        let result = match (request.method.as_str(), &words[..]) {
            ("GET", ["status" | ""]) => self.status().map(|nodes| json!({ "nodes": nodes })),
            ("POST", words) => self.execute(words).map(|nodes| json!({ "nodes": nodes })),
            _ => Err(Response::error(405, "use GET for `status`, and POST for everything else")),
        };
        match result {
            Ok(json) => Response::json(&json),
            Err(response) => response,
        }
    }

    /// Executes a command and returns the names of the affected nodes.
    fn execute(&self, words: &[&str]) -> Result<Vec<String>, Response> {
        let node = match *words {
            ["kill", node] => self.on_node(node, |live, name| {
                live.kill(name).map(drop).ok_or_else(|| format!("{name} is not running"))
            }),
            ["restart", node] => self.on_node(node, |live, name| {
                live.restart(name).map_err(|error| format!("cannot start {name}: {error}"))
            }),
            [verb @ ("pause" | "resume"), node] => {
                let is_paused = verb == "pause";
                self.on_node(node, move |live, name| {
                    if !live.is_running(name) {
                        return Err(format!("{name} is not running"));
                    }
                    live.change_faults(name, |faults| faults.is_paused = is_paused);
                    Ok(())
                })
            }
            ["isolate", node] => self.change_faults(node, |faults| faults.is_isolated = true),
            ["heal", node] => self.change_faults(node, heal),
            ["heal"] => {
                return self
                    .nodes
                    .iter()
                    .map(|node| self.change_faults(&node.name, heal))
                    .collect();
            }
            ["slow-disk", node] => return self.execute(&["slow-disk", node, "1s"]),
            ["slow-disk", node, delay] => {
                let Some(delay) = scenario::time::parse_duration(delay) else {
                    let message = format!("`{delay}` is not a duration such as 500ms");
                    return Err(Response::error(400, &message));
                };
                let delay = Duration::from_micros(delay.as_micros());
                self.change_faults(node, move |faults| faults.disk_delay = delay)
            }
            ["expire-session", owner] if self.expected.is_kraft => self.fence(owner),
            ["expire-session", owner] => self.expire_session(owner),
            ["wait"] => return self.wait().map(|()| Vec::new()),
            _ => {
                let help = "see `rehearsal ctl --help`";
                Err(Response::error(404, &format!("unknown command `{}`; {help}", words.join("/"))))
            }
        }?;

        tracing::warn!(node, "ctl {}", words.join(" "));
        Ok(vec![node])
    }

    fn call<R: Send + 'static>(
        &self,
        run: impl FnOnce(&mut LiveCluster) -> R + Send + 'static,
    ) -> Result<R, Response> {
        self.live.call(run).ok_or_else(|| Response::error(503, "the cluster is shutting down"))
    }

    fn on_node(
        &self,
        selector: &str,
        run: impl FnOnce(&mut LiveCluster, &str) -> Result<(), String> + Send + 'static,
    ) -> Result<String, Response> {
        let name = self.resolve(selector)?;
        self.call(move |live| run(live, &name).map(|()| name))?.map_err(|why| conflict(&why))
    }

    fn change_faults(
        &self,
        selector: &str,
        change: impl FnOnce(&mut NodeFaults) + Send + 'static,
    ) -> Result<String, Response> {
        self.on_node(selector, |live, name| {
            live.change_faults(name, change);
            Ok(())
        })
    }

    fn node(&self, name: &str) -> Option<&ControlledNode> {
        self.nodes.iter().find(|node| node.name == name)
    }

    fn broker_id(&self, name: &str) -> Option<i32> {
        self.node(name)?.broker_id
    }

    fn broker_name(&self, id: i64) -> Option<String> {
        let broker = self.nodes.iter().find(|node| node.broker_id.map(i64::from) == Some(id))?;
        Some(broker.name.clone())
    }

    /// Returns the status of all nodes, with `role` unset.
    fn statuses(&self) -> Result<Vec<LiveNodeStatus>, Response> {
        let nodes = self.nodes.clone();
        self.call(|live| {
            let mut statuses = Vec::new();
            for ControlledNode { name: node, address, .. } in nodes {
                let running = live.is_running(&node);
                let faults = live.faults(&node);
                statuses.push(LiveNodeStatus {
                    node,
                    address,
                    running,
                    paused: running && faults.is_paused,
                    isolated: faults.is_isolated,
                    disk_delay: faults.disk_delay.as_millis() as f64 / 1e3,
                    role: None,
                });
            }
            statuses
        })
    }

    fn status(&self) -> Result<Vec<LiveNodeStatus>, Response> {
        let controller = self.resolve("controller").ok();
        let mut nodes = self.statuses()?;
        for node in &mut nodes {
            if Some(&node.node) == controller.as_ref() {
                node.role = Some("controller".to_owned());
            } else if !self.expected.is_kraft
                && node.is_reachable()
                && self.expected.servers.contains(&node.address)
            {
                node.role = client::server_mode(node.address);
            }
        }
        Ok(nodes)
    }

    fn wait(&self) -> Result<(), Response> {
        if let Some(LiveNodeStatus { node, .. }) =
            self.statuses()?.iter().find(|status| !status.is_reachable())
        {
            return Err(conflict(&format!("{node} is down, paused or isolated")));
        }
        self.expected.wait_until_in_sync(WAIT_TIMEOUT).map_err(|why| Response::error(503, &why))
    }

    fn zk_leader(&self) -> Result<LiveNodeStatus, Response> {
        let servers = self.statuses()?.into_iter().take(self.expected.servers.len());
        for server in servers.filter(LiveNodeStatus::is_reachable) {
            if let Some("leader" | "standalone") = client::server_mode(server.address).as_deref() {
                return Ok(server);
            }
        }
        Err(conflict("no ZooKeeper leader is reachable"))
    }

    fn active_controller(&self) -> Result<LiveNodeStatus, Response> {
        self.statuses()?
            .into_iter()
            .take(self.expected.servers.len())
            .find(|node| node.is_reachable() && client::caught_up_voters(node.address).is_some())
            .ok_or_else(|| conflict("no active controller is reachable"))
    }

    /// The leader of a partition, according to the first broker that knows one.
    fn leader_in_metadata(&self, topic: &str, partition: &str) -> Result<String, Response> {
        let brokers = self.statuses()?.into_iter().skip(self.expected.servers.len());
        let leader = brokers.filter(LiveNodeStatus::is_reachable).find_map(|broker| {
            let topics = client::metadata(broker.address)?.topics;
            let topic = topics
                .iter()
                .find(|entry| entry.name.as_ref().is_some_and(|name| name.as_str() == topic))?;
            let found = topic
                .partitions
                .iter()
                .find(|entry| partition.parse() == Ok(entry.partition_index))?;
            self.broker_name(found.leader_id.0.into())
        });
        leader.ok_or_else(|| conflict(&format!("no leader found for {topic}-{partition}")))
    }

    /// Fences a broker. If the broker is still running, its next heartbeat unfences it.
    fn fence(&self, broker: &str) -> Result<String, Response> {
        let name = self.resolve(broker)?;
        let id = self.broker_id(&name).ok_or_else(|| {
            Response::error(400, "expected a broker; controllers have no sessions")
        })?;
        if client::fence_broker(self.active_controller()?.address, id) {
            Ok(name)
        } else {
            Err(conflict(&format!("the active controller did not fence {name}")))
        }
    }

    fn query_zookeeper<R>(
        &self,
        query: impl Fn(SocketAddr) -> io::Result<R>,
    ) -> Result<R, Response> {
        let LiveNodeStatus { node, address, .. } = self.zk_leader()?;
        query(address).map_err(|error| conflict(&format!("{node} is not responding: {error}")))
    }

    /// Resolves a selector to a node name. In ZooKeeper mode, broker roles are read from ZooKeeper.
    fn resolve(&self, selector: &str) -> Result<String, Response> {
        if self.node(selector).is_some() {
            return Ok(selector.to_owned());
        }

        let is_kraft = self.expected.is_kraft;
        if let Some((topic, partition)) = parse_leader_selector(selector) {
            if is_kraft {
                return self.leader_in_metadata(topic, partition);
            }
            let path = format!("/brokers/topics/{topic}/partitions/{partition}/state");
            return self.broker_in_znode(&path, "leader", selector);
        }

        match selector {
            "controller" | "controller.leader" | "zk.leader" if is_kraft => {
                Ok(self.active_controller()?.node)
            }
            "controller" => self.broker_in_znode("/controller", "brokerid", selector),
            "zk.leader" => Ok(self.zk_leader()?.node),
            _ => Err(self.unknown_node(selector)),
        }
    }

    fn unknown_node(&self, selector: &str) -> Response {
        let mut choices: Vec<&str> = self.nodes.iter().map(|node| node.name.as_str()).collect();
        if !self.expected.is_kraft {
            choices.push("zk.leader");
        }
        choices.push("controller or leader(TOPIC-0)");
        Response::error(404, &format!("unknown node `{selector}`; expected {}", choices.join(", ")))
    }

    /// The name of the broker whose id is stored under `key` in the znode at `path`.
    fn broker_in_znode(&self, path: &str, key: &str, selector: &str) -> Result<String, Response> {
        let znode = self.query_zookeeper(|server| client::read_znode(server, path))?;
        let name = znode.and_then(|(json, _)| self.broker_name(json[key].as_i64()?));
        name.ok_or_else(|| conflict(&format!("no node currently matches `{selector}`")))
    }

    /// Closes the session from another connection. Its owner cannot distinguish this from session
    /// expiry.
    fn expire_session(&self, owner: &str) -> Result<String, Response> {
        let (name, session) = match owner.strip_prefix("0x").map(|id| u64::from_str_radix(id, 16)) {
            Some(Ok(id)) => (owner.to_owned(), SessionId(id.cast_signed())),
            _ => {
                let name = self.resolve(owner)?;
                let Some(id) = self.broker_id(&name) else {
                    let message = "expected a broker, or a session id such as 0x10a2b0000";
                    return Err(Response::error(400, message));
                };
                let path = format!("/brokers/ids/{id}");
                let znode = self.query_zookeeper(|server| client::read_znode(server, &path))?;
                (name, znode.map_or(SessionId::NONE, |(_, stat)| stat.ephemeral_owner))
            }
        };

        let close = |server| client::use_and_close_session(server, session, &[]);
        if session == SessionId::NONE || self.query_zookeeper(close)?.is_none() {
            return Err(conflict(&format!("{name} has no open session")));
        }
        Ok(name)
    }
}
