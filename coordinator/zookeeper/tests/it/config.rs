//! Tests of `zoo.cfg` parsing: defaults, and errors and warnings with ZooKeeper's messages.

use insta::assert_snapshot;
use proptest::prelude::*;
use zookeeper::config::{ConfigError, ConfigWarning, QuorumPeerConfig};
use zookeeper::id::ServerId;
use zookeeper::mechanism::Mechanisms;
use zookeeper::release::{ZooKeeperRelease, table};

/// The config for server `me` in an ensemble of `servers` servers; standalone if there is only one.
/// Also used by other tests.
pub fn server(me: u64, servers: u64, mechanisms: Mechanisms) -> QuorumPeerConfig {
    let mut zoo_cfg = "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/data\nclientPort=2181
        maxClientCnxns=2"
        .to_owned();
    if servers > 1 {
        for id in 1..=servers {
            zoo_cfg += &format!("\nserver.{id}=zk{id}:2888:3888");
        }
    }
    let properties = properties(&zoo_cfg);
    let myid = me.to_string();
    QuorumPeerConfig::from_properties(&properties, Some(&myid), table::V3_6_3, mechanisms)
        .expect("a valid configuration")
        .0
}

fn properties(zoo_cfg: &str) -> Vec<(String, String)> {
    let lines = zoo_cfg.lines().filter_map(|line| line.trim().split_once('='));
    lines.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn read(
    zoo_cfg: &str,
    myid: Option<&str>,
    release: &'static ZooKeeperRelease,
) -> Result<(QuorumPeerConfig, Vec<ConfigWarning>), ConfigError> {
    QuorumPeerConfig::from_properties(&properties(zoo_cfg), myid, release, release.mechanisms())
}

/// Parses a config and returns its error or its warnings.
fn messages(zoo_cfg: &str, myid: Option<&str>, release: &'static ZooKeeperRelease) -> String {
    match read(zoo_cfg, myid, release) {
        Err(error) => format!("{:?}: {error}", error.kind),
        Ok((_, warnings)) => {
            let lines = warnings.iter().map(|w| format!("{} [{:?}] {w}", w.key, w.kind));
            lines.collect::<Vec<_>>().join("\n")
        }
    }
}

#[test]
fn every_modelled_key_is_read_and_has_a_default() {
    let all = "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/d\ndataLogDir=/l\nclientPort=2181
        clientPortAddress=10.0.0.1\nmaxClientCnxns=0\nminSessionTimeout=5000
        maxSessionTimeout=60000
        snapCount=1000\nautopurge.snapRetainCount=5\nautopurge.purgeInterval=24\nforceSync=no
        cnxTimeout=2000\nserver.1=zk-1:2888:3888\nserver.2=zk-2:2888:3888:participant
        server.3=zk-3:2888:3888\n4lw.commands.whitelist=ruok\nextendedTypesEnabled=true";
    let defaults = read("dataDir=/data\nclientPort=2181", None, table::V3_4_6);
    assert_snapshot!(format!("{defaults:#?}\n{:#?}", read(all, Some("2\n"), table::V3_4_14)));
}

#[test]
fn since_3_5_the_client_port_may_follow_a_semicolon() {
    let lines = "dataDir=/d\ninitLimit=5\nsyncLimit=2
        server.1=a:2888:3888;2181\nserver.2=b:2888:3888:participant;10.0.0.2:2182
        server.3=c:2888:3888";
    for (id, address) in [("1", Some("0.0.0.0:2181")), ("2", Some("10.0.0.2:2182")), ("3", None)] {
        let (config, warnings) = read(lines, Some(id), table::V3_6_3).expect("valid since 3.5");
        assert_eq!(config.client_port_address.as_deref(), address);
        assert_eq!(warnings.is_empty(), address.is_some(), "{warnings:?}");
    }
    assert_snapshot!(messages(lines, Some("1"), table::V3_4_14), @r#"Refused: For input string: "3888;2181""#);
    let both = format!("{lines}\nclientPort=2999");
    assert_snapshot!(messages(&both, Some("1"), table::V3_6_3), @r#"Refused: client address for this server (id = 1) in static config file is 0.0.0.0:2999 is different from client address found in dynamic file: 0.0.0.0:2181"#);
}

#[test]
fn one_two_or_four_servers_produce_warnings() {
    let texts = [1, 2, 3, 4].map(|count| {
        let mut text = "dataDir=/d\nclientPort=2181\ninitLimit=5\nsyncLimit=2".to_owned();
        for id in 1..=count {
            text += &format!("\nserver.{id}=zk-{id}:2888:3888");
        }
        let (config, _) = read(&text, Some("1"), table::V3_4_14).expect("valid");
        assert_eq!(config.is_standalone(), count == 1);
        messages(&text, Some("1"), table::V3_4_14)
    });
    assert_snapshot!(texts.join("\n"), @r#"
    server.1 [Logged] Invalid configuration, only one server specified (ignoring)
    server.1 [Logged] No server failure will be tolerated. You need at least 3 servers.

    server.1 [Logged] Non-optimial configuration, consider an odd number of servers.
    "#);
}

#[test]
fn config_errors_match_zookeeper_messages() {
    let three = "dataDir=/d\nclientPort=2181\ninitLimit=5\nsyncLimit=2
        server.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888";
    let cases = [
        ("clientPort=2181".to_owned(), None),
        ("dataDir=/d".to_owned(), None),
        ("dataDir=/d\nclientPort=2181\ntickTime=0".to_owned(), None),
        ("dataDir=/d\nclientPort=2181\ntickTime=2s".to_owned(), None),
        ("dataDir=/d\nclientPort=99999".to_owned(), None),
        (
            "dataDir=/d\nclientPort=2181\nminSessionTimeout=9000\nmaxSessionTimeout=8000"
                .to_owned(),
            None,
        ),
        ("dataDir=/d\nclientPort=2181\nminSessionTimeout=9000".to_owned(), None),
        (three.replace("initLimit=5", ""), Some("1")),
        (three.replace("syncLimit=2", ""), Some("1")),
        (three.replace("b:2888:3888", "b:2888"), Some("1")),
        (three.replace("b:2888:3888", "b"), Some("1")),
        (three.replace("b:2888:3888", "b:2888:3888:voter"), Some("1")),
        (three.replace("a:2888:3888", "a:2888:3888,b:2888:3888"), Some("1")),
        (three.to_owned(), None),
        (three.to_owned(), Some("one")),
        (three.to_owned(), Some("")),
        (three.to_owned(), Some("4")),
        (format!("{three}\ngroup.1=1:2"), Some("1")),
        (format!("{three}\ngroup.1=1:2:3\ngroup.2=3"), Some("1")),
        (three.replace("b:2888:3888", "b:2888:3888:observer").replace("server.3", "#"), Some("1")),
    ];
    let shown: Vec<String> =
        cases.iter().map(|(text, myid)| messages(text, *myid, table::V3_4_14)).collect();
    assert_snapshot!(shown.join("\n"), @r#"
    Refused: dataDir is not set
    Refused: clientPort is not set
    Refused: tickTime is not set
    Refused: For input string: "2s"
    Refused: port out of range:99999
    Refused: minSessionTimeout must not be larger than maxSessionTimeout
    Refused: minSessionTimeout must not be larger than maxSessionTimeout
    Refused: initLimit is not set
    Refused: syncLimit is not set
    Refused: Missing election port for server: 2
    Refused: b does not have the form host:port or host:port:port  or host:port:port:type
    Refused: Unrecognised peertype: b:2888:3888:voter
    Refused: For input string: "3888,b"
    Refused: /d/myid file is missing
    Refused: serverid one is not a number
    Refused: serverid null is not a number
    Refused: My id 4 not in the peer list
    Refused: Every server must be in exactly one group
    Refused: Server 3is in multiple groups
    Refused: Observers w/o quorum is an invalid configuration
    "#);
    assert_snapshot!(messages(three, None, table::V3_6_3), @"Refused: myid file is missing");
}

#[test]
fn observers_and_groups_are_valid() {
    let servers = "dataDir=/d\nclientPort=2181\ninitLimit=5\nsyncLimit=2
        server.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888
        server.4=d:2888:3888:observer";
    for release in [table::V3_4_14, table::V3_6_3] {
        let (config, warnings) = read(servers, Some("4"), release).expect("an observer");
        assert_eq!((config.is_observer(), warnings), (true, Vec::new()), "{release}");
        let voters = config.voters();
        assert_eq!(voters.len(), 3);
        assert!(!voters.is_quorum([1, 4].map(ServerId)), "an observer does not count");
        let groups = format!("{servers}\ngroup.1=1:2\ngroup.2=3\nweight.3=0\npeerType=observer");
        let (config, _) = read(&groups, Some("1"), release).expect("groups");
        assert!(config.voters().is_quorum([1, 2].map(ServerId)), "the only group with a weight");
        assert!(!config.voters().is_quorum([1, 3].map(ServerId)));
        let text = messages(&groups, Some("1"), release);
        assert!(text.starts_with("peerType [Logged] Peer type from servers list (PART"), "{text}");
    }
}

#[test]
fn a_dynamic_configuration_file_is_not_reported_as_invalid() {
    let zoo_cfg = "dataDir=/data\ndynamicConfigFile=/conf/zoo.cfg.dynamic";
    let text = messages(zoo_cfg, Some("1"), table::V3_6_3);
    assert!(text.starts_with("NotModelled: "), "{text}");
}

#[test]
fn settings_without_effect_produce_warnings() {
    let text = "dataDir=/d\nclientPort=2181\nticktime=2000\npreAllocSize=65536\nsnapCount=1
        admin.enableServer=no\nquorumListenOnAllIPs=true\nautopurge.snapRetainCount=1
        dataDir=/e\nmaxClientCnxn=5\nzookeeper.purple=1";
    assert_snapshot!(messages(text, None, table::V3_4_14), @r#"
    ticktime [Unknown] ZooKeeper does not recognise `ticktime`: it has no effect; did you mean `tickTime`?
    preAllocSize [NotModelled] `preAllocSize` is a valid ZooKeeper setting, but is not modelled and has no effect here
    snapCount [Logged] SnapCount should be 2 or more. Now, snapCount is reset to 2
    admin.enableServer [NotModelled] `admin.enableServer` is a valid ZooKeeper setting, but is not modelled and has no effect here
    autopurge.snapRetainCount [Logged] Invalid autopurge.snapRetainCount: 1. Defaulting to 3
    dataDir [Repeated] `dataDir` is set more than once: the last value is used
    maxClientCnxn [Unknown] ZooKeeper does not recognise `maxClientCnxn`: it has no effect; did you mean `maxClientCnxns`?
    zookeeper.purple [Unknown] ZooKeeper does not recognise `zookeeper.purple`: it has no effect
    "#);
}

proptest! {
    #[test]
    fn arbitrary_properties_are_accepted_or_rejected(
        pairs in proptest::collection::vec(
            ("(tickTime|clientPort|dataDir|server\\.[0-9]{1,3}|server\\..{0,4}|.{0,8})", ".{0,24}"), 0..8),
        myid in proptest::option::of(".{0,6}"),
        release in proptest::sample::select(ZooKeeperRelease::all().collect::<Vec<_>>()),
    ) {

        let mechanisms = release.mechanisms();
        let _ = QuorumPeerConfig::from_properties(&pairs, myid.as_deref(), release, mechanisms);
    }
}
