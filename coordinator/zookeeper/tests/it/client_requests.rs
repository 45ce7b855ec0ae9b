//! Tests of a server's replies to its clients: the order of replies and events, and sessions that
//! end or move.

use bytes::Bytes;
use insta::assert_snapshot;
use machine::{Conn, Machine};
use zookeeper::config::QuorumPeerConfig;
use zookeeper::data_tree::snapshot;
use zookeeper::error_code;
use zookeeper::id::{ServerId, SessionId, Zxid};
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum_peer::QuorumPeer;
use zookeeper::server::session_tracker::{first_session_id, generate_password};
use zookeeper::txn::Acl;
use zookeeper::wire::client::{ReplyHeader, Request};

use crate::server_harness::{NO_PASSWORD, ServerHarness, connect_request, create};

fn set(path: &str, data: &'static str) -> Request {
    let data = Some(Bytes::from_static(data.as_bytes()));
    Request::SetData { path: path.into(), data, version: -1 }
}

fn get(path: &str, watch: bool) -> Request {
    Request::GetData { path: path.into(), watch }
}

fn standalone() -> ServerHarness {
    ServerHarness::new(1, 1, Mechanisms::default())
}

/// Returns a server and a client that has created `/a`. From then on, the test completes disk syncs
/// manually.
fn connected() -> (ServerHarness, Conn) {
    let mut server = standalone();
    let client = server.connect_client();
    server.request(client, &[(1, create("/a", 0))]);
    server.text();
    (server.with_manual_sync(), client)
}

#[test]
fn reads_wait_for_the_writes_before_them() {
    let (mut server, client) = connected();
    let requests = [
        (2, get("/a", true)),
        (3, set("/a", "new")),
        (4, get("/a", false)),
        (-2, Request::Ping),
        (5, create("/a", 0)),
        (6, get("/missing", false)),
    ];
    server.request(client, &requests);
    server.harness.comment("both writes are on disk").complete_syncs();
    assert_snapshot!(server.text());
}

#[test]
fn only_a_client_with_the_password_reads_a_protected_znode() {
    let mut server = standalone();
    let owner = server.connect_client();
    let stranger = server.connect_client();
    let login = Request::Auth { kind: 0, scheme: "digest".into(), auth: Some("ann:open".into()) };
    let acl = [Acl { perms: 31, scheme: "auth".into(), id: "".into() }].into();
    let create = Request::Create { path: "/a".into(), data: None, acl, flags: 0 };
    server.request(owner, &[(-4, login.clone()), (1, create)]);
    server.text();
    server.request(stranger, &[(1, get("/a", false)), (-4, login), (2, get("/a", false))]);
    assert_snapshot!(server.text());
}

#[test]
fn a_watch_fires_before_the_writer_has_its_reply() {
    let (mut server, writer) = connected();
    let watcher = server.connect_client();
    server.harness.complete_syncs();
    server.request(watcher, &[(1, get("/a", true))]);
    server.text();
    server.request(writer, &[(2, set("/a", "new"))]);
    server.request(watcher, &[(2, get("/a", false))]);
    server.harness.complete_syncs();
    server.request(watcher, &[(3, get("/a", false))]);
    assert_snapshot!(server.text());
}

#[test]
fn a_client_that_reconnects_replaces_its_old_connection() {
    let (mut server, old) = connected();
    let session = first_session_id(ServerId(1), 1_600_000_000_000);
    let password = Bytes::copy_from_slice(&generate_password(session));
    server.request(old, &[(2, set("/a", "in flight"))]);
    server.harness.comment("the server still has the old connection");
    let new = server.connect_client_with(session, password, Zxid(2));
    server.request(new, &[(3, get("/a", false))]);
    server.harness.complete_syncs();
    server.harness.comment("a wrong password, and a client that has seen a newer zxid");
    server.connect_client_with(session, NO_PASSWORD, Zxid(2));
    server.connect_client_with(SessionId::NONE, NO_PASSWORD, Zxid(99));
    assert_snapshot!(server.text());
}

#[test]
fn connections_per_address_are_limited() {
    let (mut server, _) = connected();
    server.harness.accept("client", "kafka1");
    server.harness.accept("client", "kafka1");
    assert_snapshot!(server.text());
}

#[test]
fn requests_sent_with_the_connect_request_wait_for_the_session() {
    let (mut server, _) = connected();
    let client = server.harness.accept("client", "kafka1");
    let connect = connect_request(SessionId::NONE, NO_PASSWORD, Zxid::ZERO).frame();
    server.harness.receive(client, [connect, get("/a", false).frame(1)].concat());
    assert!(!server.text().contains("closes"));
    server.harness.complete_syncs();
    assert_eq!(server.harness.sent(client).len(), 2, "ConnectResponse and reply");
}

#[test]
fn closing_a_session_deletes_its_ephemeral_znode() {
    let mut server = standalone();
    let client = server.connect_client();
    server.request(client, &[(1, create("/ephemeral", 1))]);
    server.request(client, &[(2, Request::CloseSession)]);
    server.harness.comment("the session's transactions survive a restart");
    let config = server.harness.machine().config().clone();
    server.harness.restart(QuorumPeer::new(config));
    server.settle();
    assert_snapshot!(server.text());
}

#[test]
fn an_inactive_session_expires() {
    let mut server = standalone();
    let client = server.connect_client();
    server.text();
    server.harness.comment("the session timeout is 6 s and the tick time is 2 s");
    server.wait(5_000);
    server.request(client, &[(-2, Request::Ping)]);
    server.wait(9_000);
    assert_snapshot!(server.text());
}

#[test]
fn only_the_owner_reads_a_protected_znode() {
    let mut server = standalone();
    let owner = server.connect_client();
    let other = server.connect_client();
    let acl = [Acl { perms: 31, scheme: "auth".into(), id: "".into() }].into();
    let path = "/secret".into();
    let data = Some("x".into());
    let flags = 0;
    let login = |scheme: &str| {
        let auth = Some(Bytes::from_static(b"kafka:secret"));
        Request::Auth { kind: 0, scheme: scheme.into(), auth }
    };
    let requests = [(-4, login("digest")), (1, Request::Create { path, data, acl, flags })];
    server.request(owner, &requests);
    server.text();
    let path = || "/secret".into();
    let reads = [
        (2, Request::GetData { path: path(), watch: true }),
        (3, Request::GetChildren { path: path(), watch: true }),
        (4, Request::GetAcl { path: path() }),
        (5, Request::SetData { path: path(), data: None, version: -1 }),
        (6, Request::Exists { path: path(), watch: false }),
    ];
    server.harness.comment("other clients can see only the stat");
    server.request(other, &reads);
    server.harness.comment("the owner");
    server.request(owner, &reads[..4]);
    server.harness.comment("an unknown scheme closes the connection");
    server.request(other, &[(-4, login("plain"))]);
    assert_snapshot!(server.text());
}

/// Returns the output of a four-letter word.
fn command(server: &mut ServerHarness, word: &'static str) -> String {
    let conn = server.harness.accept("client", "monitor");
    server.harness.receive(conn, word);
    String::from_utf8_lossy(&server.harness.sent(conn).concat()).into_owned()
}

fn restart_with(server: &mut ServerHarness, change: impl FnOnce(&mut QuorumPeerConfig)) {
    let mut config = server.harness.machine().config().clone();
    change(&mut config);
    server.harness.restart(QuorumPeer::new(config));
    server.settle();
}

/// The error code of the reply to a request.
fn error_of(server: &mut ServerHarness, client: Conn, request: Request) -> i32 {
    server.request(client, &[(9, request)]);
    let reply = server.harness.sent(client).pop().expect("a reply");
    ReplyHeader::split(reply.slice(4..)).expect("a header").0.err
}

#[test]
fn four_letter_words_need_the_whitelist() {
    let mut server = standalone();
    assert!(command(&mut server, "ruok").contains("not in the whitelist"));
    assert!(command(&mut server, "srvr").contains("Mode: standalone"));
    restart_with(&mut server, |config| config.commands_whitelist = Some("srvr, *".to_owned()));
    let client = server.connect_client();
    server.request(client, &[(1, create("/a", 1)), (2, get("/a", true))]);
    let words = "ruok isro envi stat mntr conf cons dump wchs wchc wchp dirs srst crst".split(' ');
    let outputs = words.map(|word| format!("> {word}\n{}\n", command(&mut server, word)));
    assert_snapshot!(outputs.collect::<String>());
}

#[test]
fn without_a_quorum_only_read_only_clients_are_served() {
    let mut server = ServerHarness::new(1, 3, Mechanisms::default());
    restart_with(&mut server, |config| config.read_only_mode_enabled = true);
    assert_eq!(command(&mut server, "isro"), "null");
    server.wait(2_000);
    assert_eq!(command(&mut server, "isro"), "ro");
    let refused = server.connect_client();
    assert!(server.harness.sent(refused).is_empty());
    let client = server.harness.accept("client", "kafka1");
    let mut connect = connect_request(SessionId::NONE, NO_PASSWORD, Zxid::ZERO);
    connect.read_only = Some(true);
    server.harness.receive(client, connect.frame());
    assert_eq!(error_of(&mut server, client, get("/", false)), error_code::OK);
    assert_eq!(error_of(&mut server, client, set("/", "x")), error_code::NOT_READ_ONLY);
    server.elect(3, Zxid::ZERO);
    assert_eq!(server.harness.machine().view().client_connections, 0);
}

#[test]
fn containers_and_ttl_znodes_expire_after_a_restart() {
    let mut server = standalone();
    let data = None;
    let acl = Acl::open_acl_unsafe;
    let container = Request::CreateContainer { path: "/c".into(), data, acl: acl(), flags: 4 };
    let ttl = |ttl_ms| Request::CreateTtl {
        path: "/c/t".into(),
        data: None,
        acl: acl(),
        flags: 5,
        ttl_ms,
    };
    let client = server.connect_client();
    assert_eq!(error_of(&mut server, client, container), error_code::OK);
    assert_eq!(error_of(&mut server, client, ttl(90_000)), error_code::UNIMPLEMENTED);
    restart_with(&mut server, |config| config.extended_types_enabled = true);
    server.wait(60_000);
    let client = server.connect_client();
    assert_eq!(error_of(&mut server, client, ttl(0)), error_code::BAD_ARGUMENTS);
    assert_eq!(error_of(&mut server, client, ttl(90_000)), error_code::OK);
    restart_with(&mut server, |_| {});
    for expected in [[true, true], [true, false], [false, false]] {
        server.wait(60_000);
        let tree = server.harness.machine().tree().expect("the server is running");
        assert_eq!(["/c", "/c/t"].map(|path| tree.get(path).is_some()), expected);
        let mut copy = snapshot::TreeDeserializer::new();
        assert_eq!(copy.push(&snapshot::encode(tree)), Ok(true));
        assert_eq!(copy.finish(tree.last_zxid()).as_ref(), Ok(tree));
    }
}
