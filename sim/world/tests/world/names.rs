//! Tests name resolution: networks, aliases, `localhost`, published ports and listener bind
//! addresses.

use machine::{CloseReason, Peer};
use world::{Fault, HostId, HostSpec, NodeId, World};

use crate::scripted::{Script, ms};

struct TwoNetworks {
    world: World<Script>,
    server: NodeId,
    hosts: [HostId; 3],
}

const DB: usize = 0;
const APP: usize = 1;
const CRON: usize = 2;

/// `db` is on both networks, `app` only on `front`, and `cron` only on `back`. A server on `db`
/// listens on `address`. Port 8 on `app` is forwarded to port 1 on `db`.
fn two_networks(address: &'static str) -> TwoNetworks {
    let mut world = World::new(1);
    let mut add_host = |name: &str, networks: &[(&str, &[&str])]| {
        let networks = networks.iter().map(|(network, aliases)| {
            (network.to_string(), aliases.iter().map(|alias| alias.to_string()).collect())
        });
        world.add_host(HostSpec { name: name.into(), networks: networks.collect() })
    };
    let db = add_host("db", &[("front", &["db", "sql"]), ("back", &["db", "store"])]);
    let app = add_host("app", &[("front", &["app"])]);
    let cron = add_host("cron", &[("back", &["cron"])]);
    world.forward_port(app, 8, db, 1);
    let server = world.add_node("server", db, move |_| Script::listening(address));
    world.apply(&Fault::Boot { node: server });
    while world.step_until(ms(5)).is_some() {}
    TwoNetworks { world, server, hosts: [db, app, cron] }
}

/// Connects from a host. Returns the source address that the server sees, or the reason the
/// connection failed.
fn connect(listen: &'static str, from: usize, to: &'static str) -> Result<String, CloseReason> {
    let TwoNetworks { mut world, server, hosts } = two_networks(listen);
    let script = move |_: &_| Script { connects: Some(to), ..Script::default() };
    let client = world.add_node("client", hosts[from], script);
    world.apply(&Fault::Boot { node: client });
    while world.step_until(ms(50)).is_some() {}
    if let Some((_, _, reason)) = world.machine(client).expect("the node is running").closed.first()
    {
        return Err(*reason);
    }
    match &world.machine(server).expect("the node is running").opened[0].2 {
        Peer::Accepted { from, .. } => Ok(from.to_string()),
        Peer::Connected => unreachable!("the server makes no outgoing connections"),
    }
}

#[test]
fn addresses_resolve_by_network_alias_and_bind_address() {
    let refused = Err(CloseReason::Refused);
    let unknown = Err(CloseReason::UnknownHost);
    let ok = |from: &str| Ok(from.to_owned());
    for (listen, from, to, expected) in [
        // Names resolve only on a shared network.
        ("0.0.0.0:1", APP, "db:1", ok("app")),
        ("0.0.0.0:1", APP, "sql:1", ok("app")),
        ("0.0.0.0:1", APP, "store:1", unknown.clone()),
        ("0.0.0.0:1", CRON, "store:1", ok("cron")),
        ("0.0.0.0:1", APP, "db", unknown),
        // `localhost` is the host itself.
        ("0.0.0.0:1", DB, "localhost:1", ok("127.0.0.1")),
        ("0.0.0.0:1", APP, "localhost:1", refused.clone()),
        ("0.0.0.0:1", DB, "db:2", refused.clone()),
        // A published port is forwarded to another host, whichever name is used to reach it.
        ("0.0.0.0:1", APP, "localhost:8", ok("app")),
        ("0.0.0.0:1", DB, "app:8", ok("db")),
        ("sql:1", APP, "localhost:8", ok("app")),
        ("localhost:1", APP, "localhost:8", refused.clone()),
        ("0.0.0.0:1", DB, "localhost:8", refused.clone()),
        // A listener accepts only on the interface it is bound to.
        ("localhost:1", APP, "db:1", refused.clone()),
        ("localhost:1", DB, "127.0.0.1:1", ok("127.0.0.1")),
        ("sql:1", APP, "db:1", ok("app")),
        ("sql:1", CRON, "db:1", refused.clone()),
        ("sql:1", DB, "localhost:1", refused),
    ] {
        assert_eq!(connect(listen, from, to), expected, "{to} from host {from}, bound to {listen}");
    }
}

#[test]
fn power_loss_stops_all_nodes_of_a_host_and_frees_their_ports() {
    let TwoNetworks { mut world, server, hosts } = two_networks("0.0.0.0:1");
    let second = world.add_node("second", hosts[DB], |_| Script::listening("0.0.0.0:1"));
    world.apply(&Fault::PowerLoss { host: hosts[DB] });
    assert!(!world.is_up(server) && !world.reachable(hosts[APP], hosts[DB]));
    world.apply(&Fault::Restart { node: second });
    assert!(world.reachable(hosts[APP], hosts[DB]));
    assert!(!world.reachable(hosts[APP], hosts[CRON]), "they share no network");
    while let Some(step) = world.step_until(ms(9)) {
        assert!(step.events.is_empty(), "the port was free");
    }
    assert!(world.is_up(second) && !world.is_up(server));
}
