//! Client session tests with servers that respond, stop responding, close connections or report an
//! expired session.

use std::fmt;

use insta::assert_snapshot;
use machine::{CloseReason, Context, Duration, Event, Input, Instant, Level, Machine, Ticket};
use zookeeper::client::{ClientCnxn, ConnectString, SessionEvent};
use zookeeper::error_code;
use zookeeper::event::ClientCnxnEvent;
use zookeeper::id::Zxid;
use zookeeper::wire::client::{ReplyHeader, Request, Response};

use crate::client_harness::{ClientHarness, data, stat};
use crate::streams::brief;

/// A state machine that contains only a session client. [`Input::DiskReady`] with ticket n sends
/// the nth request, counting from 1.
struct Owner {
    session: ClientCnxn,
    requests: Vec<Request>,
}

#[derive(Clone, Debug)]
enum OwnerEvent {
    Client(ClientCnxnEvent),
    Session(SessionEvent),
}

impl fmt::Display for OwnerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(event) => fmt::Display::fmt(event, f),
            Self::Session(event) => write!(f, "owner is told {}", brief(event)),
        }
    }
}

impl Event for OwnerEvent {
    fn level(&self) -> Level {
        Level::Debug
    }
}

impl Machine for Owner {
    type Event = OwnerEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, OwnerEvent>) {
        let mut events = Vec::new();
        cx.with_component("session", OwnerEvent::Client, |cx| {
            match input {
                Input::Booted => self.session.start(cx),
                Input::Stop => self.session.close(cx),
                Input::DiskReady { ticket: Ticket(number) } => {
                    let request = self.requests[number as usize - 1].clone();
                    self.session.queue_packet(number, request, cx);
                }
                _ => {}
            }
            self.session.handle(&input, cx, &mut events);
            if events.contains(&SessionEvent::Expired) {
                self.session.start(cx);
            }
        });
        for event in events {
            cx.emit(OwnerEvent::Session(event));
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.session.wake_at()
    }

    fn view(&self) {}
}

fn client(connect: &str, requests: &[Request]) -> ClientHarness<Owner> {
    let connect = connect.parse().expect("a valid connect string");
    let session = ClientCnxn::new(connect, Duration::from_secs(6));
    ClientHarness::new(Owner { session, requests: requests.to_vec() })
}

fn request(client: &mut ClientHarness<Owner>, number: u64) {
    client.harness.deliver(Input::DiskReady { ticket: Ticket(number) });
}

fn get(path: &str, watch: bool) -> Request {
    Request::GetData { path: path.into(), watch }
}

#[test]
fn requests_are_queued_until_the_first_connection() {
    let mut client = client("zk-1:2181", &[get("/a", false), get("/b", false)]);
    request(&mut client, 1);
    request(&mut client, 2);
    client.accept(0x1001).reply(5, data(b"one", 0, 3)).reply_error(5, error_code::NO_NODE);
    assert_snapshot!(client.text());
}

#[test]
fn an_idle_client_pings_and_disconnects_from_an_unresponsive_server() {
    let mut client = client("zk-1:2181", &[get("/a", false)]);
    client.accept(0x1001).text();
    client.wait(2_000).reply_to_ping();
    request(&mut client, 1);
    client.comment("silence").wait(6_000);
    assert_snapshot!(client.text());
}

#[test]
fn a_session_and_its_watches_move_to_another_server() {
    let requests = [
        get("/data", true),
        Request::Exists { path: "/missing".into(), watch: true },
        Request::GetChildren2 { path: "/parent".into(), watch: true },
        get("/fired", true),
    ];
    let mut client = client("zk-1:2181,zk-2:2181,zk-3:2181", &requests);
    client.accept(0x1001);
    (1..=4).for_each(|number| request(&mut client, number));
    client.reply(7, data(b"x", 0, 3)).reply_error(7, error_code::NO_NODE);
    client.reply(8, Response::Children2 { children: vec!["c".into()], stat: stat(0, 2, 0) });
    client.reply(8, data(b"y", 0, 3)).event(3, "/fired").text();
    client.harness.closed(client.conn, CloseReason::Reset);
    client.wait(1_000).comment("the next server refuses the connection");
    let conn = client.harness.connects().last().expect("the client tries another server").0;
    client.harness.closed(conn, CloseReason::Refused);
    client.wait(1_000).accept(0x1001).reply(9, Response::Empty).event(1, "/missing");
    assert_snapshot!(client.text());
}

#[test]
fn a_new_session_does_not_inherit_watches_after_expiry() {
    let mut client = client("zk-1:2181,zk-2:2181", &[get("/a", true)]);
    client.accept(0x1001);
    request(&mut client, 1);
    client.reply(7, data(b"x", 0, 3)).text();
    client.reset();
    request(&mut client, 1);
    client.accept_expired().accept(0x2001);
    assert_snapshot!(client.text());
}

#[test]
fn a_client_pauses_after_it_has_tried_all_servers() {
    let mut client = client("zk-1:2181,zk-2:2181,zk-3:2181", &[get("/a", false)]);
    for _ in 0..3 {
        let conn = client.harness.connects().last().expect("the client tries to connect").0;
        client.harness.closed(conn, CloseReason::Refused);
    }
    client.wait(1_000);
    request(&mut client, 1);
    client.comment("now no server responds").wait(3_000);
    assert_snapshot!(client.text());
}

#[test]
fn an_out_of_order_reply_closes_the_connection() {
    let mut client = client("zk-1:2181", &[get("/a", false), get("/b", false)]);
    client.accept(0x1001);
    (1..=2).for_each(|number| request(&mut client, number));
    client.text();
    let header = ReplyHeader { xid: 2, zxid: Zxid(9), err: error_code::OK };
    client.harness.receive(client.conn, data(b"b", 0, 3).frame(&header));
    assert_snapshot!(client.text());
}

#[test]
fn the_chroot_is_added_to_requests_and_removed_from_replies() {
    let create = Request::Create { path: "/a".into(), data: None, acl: [].into(), flags: 2 };
    let mut client = client("zk-1:2181/kafka", &[create, get("/", true)]);
    client.accept(0x1001);
    (1..=2).for_each(|number| request(&mut client, number));
    client.reply(5, Response::Create { path: "/kafka/a0000000000".into() });
    client.reply(5, data(b"", 0, 3)).event(3, "/kafka");
    assert_snapshot!(client.text());
}

#[test]
fn no_request_is_sent_after_the_session_is_closed() {
    let mut client = client("zk-1:2181", &[get("/a", false)]);
    client.accept(0x1001);
    client.harness.deliver(Input::Stop);
    request(&mut client, 1);
    client.reply(6, Response::Empty);
    request(&mut client, 1);
    client.wait(1_000);
    assert_snapshot!(client.text());
}

#[test]
fn many_watches_are_re_registered_in_batches() {
    let long = "x".repeat(1_000);
    let requests: Vec<_> = (0..300).map(|n| get(&format!("/{n:03}{long}"), true)).collect();
    let mut client = client("zk-1:2181", &requests);
    client.accept(0x1001);
    for number in 1..=300 {
        request(&mut client, number);
        client.reply(9, data(b"", 0, 1));
    }
    client.reset().accept(0x1001);
    let requests = client.requests();
    let batches = requests.iter().map(|(xid, request)| match request {
        Request::SetWatches { relative_zxid, data, .. } => (*xid, relative_zxid.0, data.len()),
        other => panic!("{other:?} sets no watches"),
    });
    assert_eq!(batches.collect::<Vec<_>>(), [(-8, 9, 131), (-8, 9, 131), (-8, 9, 38)]);
}

#[test]
fn connect_string_parsing_matches_java() {
    let parse = |text: &str| {
        let connect = text.parse::<ConnectString>().map_err(|error| error.position)?;
        Ok((connect.servers().join(" "), connect.chroot().map(|path| path.to_string())))
    };
    for (text, servers, chroot) in [
        ("zk-1", "zk-1:2181", None),
        ("zk-1:2182,zk-2,zk-3:", "zk-1:2182 zk-2:2181 zk-3:2181", None),
        ("zk-1/", "zk-1:2181", None),
        ("zk-1,zk-2:9/a/b", "zk-1:2181 zk-2:9", Some("/a/b")),
        ("zk-1:1/kafka,zk-2:2/kafka", "zk-1:1", Some("/kafka,zk-2:2/kafka")),
        ("[::1]:2181", "[::1]:2181", None),
    ] {
        assert_eq!(parse(text), Ok((servers.into(), chroot.map(String::from))), "{text}");
    }
    for (text, position) in [
        ("", 0),
        ("/kafka", 0),
        ("zk-1,,zk-2", 5),
        ("zk-1,:2181", 5),
        ("zk-1,zk-2:port", 10),
        ("zk-1:70000", 5),
        ("zk-1/kafka/", 11),
        ("zk-1/kafka//a", 11),
        ("zk-1/kafka/../a", 11),
    ] {
        assert_eq!(parse(text), Err(position), "{text}");
    }
}
