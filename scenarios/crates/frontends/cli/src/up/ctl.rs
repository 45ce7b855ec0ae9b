//! `rehearsal ctl`: sends one request to the control interface of a running `rehearsal up`.

use std::io::{self, Write};
use std::net::TcpStream;

use clap::{Args, ValueEnum};
use local_cluster::registry;
use serde_json::Value;

use super::control::LiveNodeStatus;
use crate::diagnostics;
use crate::json::ObjectType;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Kill the active controller, like kill -9, and print its name
  rehearsal ctl kill controller

  # Expire a broker's session without waiting for the session timeout
  rehearsal ctl expire-session kafka-2

  # Restart a broker, and wait until it has caught up
  rehearsal ctl restart kafka-2 && rehearsal ctl wait

  # Slow down a partition leader's disk (undo with `rehearsal ctl heal`)
  rehearsal ctl slow-disk \"leader(orders-0)\" 200ms

Tests can send the same commands over HTTP. For example, POST to the `control`
URL that `rehearsal up` prints, with `kill/controller` appended.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct CtlArgs {
    /// Action to perform
    #[arg(value_name = "ACTION")]
    verb: CtlVerb,
    /// Node name, such as kafka-2 or zk-1, or a role: controller, zk.leader,
    /// leader(TOPIC-PARTITION)
    node: Option<String>,
    /// Latency that slow-disk adds to each write [default: 1s]
    delay: Option<String>,
    /// The `control` URL printed by `rehearsal up`. Required if several clusters are running
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Print results and errors as JSON, one object per line
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CtlVerb {
    /// List the nodes with their roles and active faults
    Status,
    /// Kill a node, like kill -9. It stays down until restarted
    Kill,
    /// Start a node, killing it first if it is running
    Restart,
    /// Pause a node, like SIGSTOP or a long GC pause
    Pause,
    /// Resume a paused node
    Resume,
    /// Disconnect a node from all other nodes and from clients
    Isolate,
    /// Delay a node's disk writes and fsyncs
    SlowDisk,
    /// Undo isolate and slow-disk for one node or all nodes
    Heal,
    /// Expire a broker's session, or a ZooKeeper session by id, such as 0x10a2b0000
    ExpireSession,
    /// Wait up to a minute until all nodes are serving and all replicas are in sync
    Wait,
}

pub fn ctl(args: &CtlArgs) -> Exit {
    execute(args).unwrap_or_else(|message| {
        diagnostics::print_message(&message, None);
        Exit::Unusable
    })
}

fn execute(args: &CtlArgs) -> Result<Exit, String> {
    let path = request_path(args)?;
    let url = match &args.url {
        Some(url) => url.clone(),
        None => only_cluster()?,
    };

    let method = if args.verb == CtlVerb::Status { "GET" } else { "POST" };
    let (status, mut json) = send(method, &url, &path)
        .map_err(|error| format!("cannot reach a cluster at `{url}`: {error}"))?;
    if let Some(message) = json["error"].as_str() {
        diagnostics::print_message(message, None);
        // These two statuses mean that the request is valid, but the cluster's state prevents it.
        return Ok(if matches!(status, 409 | 503) { Exit::Fail } else { Exit::Unusable });
    }

    if args.json {
        terminal::print_json(ObjectType::Nodes, &json);
        return Ok(Exit::Pass);
    }
    let nodes = json.get_mut("nodes").map(Value::take).unwrap_or_default();
    let lines: serde_json::Result<Vec<String>> = match args.verb {
        CtlVerb::Status => serde_json::from_value(nodes).map(|nodes: Vec<LiveNodeStatus>| {
            let width = nodes.iter().map(|status| status.node.len()).fold(8, usize::max);
            nodes.iter().map(|status| describe(status, width)).collect()
        }),
        _ => serde_json::from_value(nodes),
    };
    for line in lines.map_err(|error| format!("unexpected response from `{url}`: {error}"))? {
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
    if !counts.contains(&words.len()) || !words.iter().all(|word| is_path_segment(word)) {
        return Err(format!("invalid arguments; usage: `rehearsal ctl {verb}{usage}`"));
    }
    Ok(format!("{verb}/{}", words.join("/")))
}

/// Whether a word can be put into a URL without escaping.
fn is_path_segment(word: &str) -> bool {
    !word.is_empty()
        && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-()".contains(letter))
}

fn only_cluster() -> Result<String, String> {
    match &registry::running_clusters()[..] {
        [] => {
            Err("no running cluster found; start one with `rehearsal up`, or pass --url".to_owned())
        }
        [url] => Ok(url.clone()),
        urls => {
            Err(format!("several clusters are running; pass --url {}", urls.join(" or --url ")))
        }
    }
}

/// Sends a request over HTTP/1.0, so that the response body ends when the connection closes.
fn send(method: &str, url: &str, path: &str) -> io::Result<(u16, Value)> {
    let parts =
        url.trim_end_matches('/').strip_prefix("http://").and_then(|rest| rest.split_once('/'));
    let (host, token) = parts.ok_or(io::Error::other("expected http://127.0.0.1:PORT/TOKEN/"))?;
    let mut stream = TcpStream::connect(host)?;
    let request = format!("{method} /{token}/{path} HTTP/1.0\r\nHost: {host}\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let response = cluster::text::Reader::EXACT.read_from(stream)?;
    let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    Ok((status.ok_or(io::ErrorKind::InvalidData)?, serde_json::from_str(body)?))
}

fn describe(status: &LiveNodeStatus, width: usize) -> String {
    let slow = format!("slow disk ({:.0} ms)", status.disk_delay * 1e3);
    let mut facts = vec![if status.running { "up" } else { "down" }];
    if let Some(role) = &status.role {
        facts.push(role);
    }
    if status.paused {
        facts.push("paused");
    }
    if status.isolated {
        facts.push("isolated");
    }
    if status.disk_delay > 0.0 {
        facts.push(&slow);
    }
    format!("{:<width$}  {}  {}", status.node, status.address, facts.join(", "))
}
