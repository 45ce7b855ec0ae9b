//! `rehearsal ctl`: sends one request to the control interface of a running `rehearsal up`.

use std::io::{self, Write};
use std::net::TcpStream;

use clap::{Args, ValueEnum};
use serde_json::Value;

use super::control::LiveNodeStatus;
use super::registry;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal ctl kill controller
      like kill -9; prints the name of the node
  rehearsal ctl expire-session kafka-2
      the others notice at once that it is gone, not after the session timeout
  rehearsal ctl restart kafka-2
      and `rehearsal ctl wait` until it has caught up
  rehearsal ctl slow-disk \"leader(orders-0)\" 200ms
      until `rehearsal ctl heal`

Tests can send the same over HTTP: POST to the `control` address followed by `kill/controller`.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct CtlArgs {
    /// What to do
    verb: CtlVerb,
    /// A name like kafka-2 or zk-1, or a role: controller, zk.leader, leader(TOPIC-PARTITION)
    node: Option<String>,
    /// For slow-disk: how much longer each write takes [default: 1s]
    delay: Option<String>,
    /// The `control` address that `rehearsal up` has printed; needed if you run several
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// One JSON object, as the HTTP interface answers
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CtlVerb {
    /// Lists the nodes with their roles and faults
    Status,
    /// Ends a node like kill -9; it stays down
    Kill,
    /// Starts a node again, and kills it first if it runs
    Restart,
    /// Stops a node like SIGSTOP or a long garbage collection
    Pause,
    /// Lets it continue
    Resume,
    /// Disconnects a node from all others and from clients
    Isolate,
    /// Delays the writes and syncs of a node
    SlowDisk,
    /// Ends isolate and slow-disk, for one node or for all
    Heal,
    /// Ends the session of a broker, or the ZooKeeper session with an id like 0x10a2b0000
    ExpireSession,
    /// Waits up to a minute until all nodes serve and all replicas are in sync
    Wait,
}

pub fn ctl(args: &CtlArgs) -> Exit {
    execute(args).unwrap_or_else(|message| {
        terminal::print_error(&message, None);
        Exit::Unusable
    })
}

fn execute(args: &CtlArgs) -> Result<Exit, String> {
    let path = request_path(args)?;
    let url = args.url.clone().map_or_else(only_cluster, Ok)?;
    let method = if args.verb == CtlVerb::Status { "GET" } else { "POST" };
    let (status, mut json) = send(method, &url, &path)
        .map_err(|error| format!("no cluster answers at `{url}`: {error}"))?;
    if let Some(message) = json["error"].as_str() {
        terminal::print_error(message, None);
        return Ok(if matches!(status, 409 | 503) { Exit::Fail } else { Exit::Unusable });
    }
    if args.json {
        terminal::print_json(&json);
        return Ok(Exit::Pass);
    }
    let nodes = json.get_mut("nodes").map(Value::take).unwrap_or_default();
    let lines: serde_json::Result<Vec<String>> = match args.verb {
        CtlVerb::Status => serde_json::from_value(nodes).map(|nodes: Vec<LiveNodeStatus>| {
            let width = nodes.iter().map(|one| one.node.len()).fold(8, usize::max);
            nodes.iter().map(|one| describe(one, width)).collect()
        }),
        _ => serde_json::from_value(nodes),
    };
    for line in lines.map_err(|error| format!("`{url}` has sent another answer: {error}"))? {
        terminal::print(&format!("{line}\n"));
    }
    Ok(Exit::Pass)
}

fn request_path(args: &CtlArgs) -> Result<String, String> {
    let value = args.verb.to_possible_value().expect("no verb is hidden");
    let verb = value.get_name();
    let words: Vec<_> = args.node.iter().chain(&args.delay).map(String::as_str).collect();
    let (counts, usage) = match args.verb {
        CtlVerb::Status | CtlVerb::Wait => (0..=0, ""),
        CtlVerb::Heal => (0..=1, " [NODE]"),
        CtlVerb::SlowDisk => (1..=2, " NODE [DELAY]"),
        _ => (1..=1, " NODE"),
    };
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-()".contains(letter);
    let is_word = |word: &&str| !word.is_empty() && word.chars().all(is_allowed);
    if !counts.contains(&words.len()) || !words.iter().all(is_word) {
        return Err(format!("write `rehearsal ctl {verb}{usage}`"));
    }
    Ok(format!("{verb}/{}", words.join("/")))
}

fn only_cluster() -> Result<String, String> {
    match &registry::running_clusters()[..] {
        [] => Err("no cluster was found: start `rehearsal up`, or give its --url".to_owned()),
        [url] => Ok(url.clone()),
        urls => Err(format!("several clusters run: choose --url {}", urls.join(" or --url "))),
    }
}

/// In HTTP/1.0, the body of the response ends with the connection.
fn send(method: &str, url: &str, path: &str) -> io::Result<(u16, Value)> {
    let parts =
        url.trim_end_matches('/').strip_prefix("http://").and_then(|rest| rest.split_once('/'));
    let (host, token) = parts.ok_or(io::Error::other("expected http://127.0.0.1:PORT/TOKEN/"))?;
    let mut stream = TcpStream::connect(host)?;
    let request = format!("{method} /{token}/{path} HTTP/1.0\r\nHost: {host}\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let response = io::read_to_string(stream)?;
    let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    Ok((status.ok_or(io::ErrorKind::InvalidData)?, serde_json::from_str(body)?))
}

fn describe(status: &LiveNodeStatus, width: usize) -> String {
    let slow = format!("slow disk ({} ms)", status.disk_delay_ms);
    let facts = [
        Some(if status.running { "up" } else { "down" }),
        status.role.as_deref(),
        status.paused.then_some("paused"),
        status.isolated.then_some("isolated"),
        (status.disk_delay_ms > 0).then_some(&slow),
    ];
    let facts: Vec<_> = facts.into_iter().flatten().collect();
    format!("{:<width$}  {}  {}", status.node, status.address, facts.join(", "))
}
