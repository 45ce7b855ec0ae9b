//! Runs on imported clusters: correctly configured clusters keep their guarantees, and
//! configuration errors have the same effects as on real Kafka.

use import::{Source, import_sources};
use proptest::prelude::*;
use rehearsal::{Run, Scenario, Verdict};

fn file(directory: &str) -> String {
    format!("../../../clusters/{directory}/docker-compose.yml")
}

#[test]
fn corrected_files_survive_the_loss_of_a_leader() {
    for directory in
        ["wurstmeister-corrected", "confluent-corrected", "bitnami-three", "debezium-three"]
    {
        let scenario = Scenario::open("../../../library/lose-the-leader-broker-2-5.toml");
        scenario.expect("the library has the scenario").on(file(directory).as_str()).assert_holds();
    }
}

#[test]
fn a_broker_with_a_published_port_serves_external_clients() {
    let scenario = Scenario::parse(
        r#"
        name     = "through-the-machine"
        duration = "12s"
        clients  = [{ id = "p1", produce = { topic = "orders", rate = "10/s", acks = "all" } }]
        [cluster]
        from = ["docker-compose.yml"]
        [expect]
        finally = ["acked(p1) > 50", "failed(p1) = 0"]
        "#,
    );
    scenario
        .expect("the scenario is valid")
        .on(file("wurstmeister-published").as_str())
        .assert_holds();
}

#[test]
fn a_condition_on_a_role_in_another_cluster_does_not_pass() {
    for (state, verdict) in [("registered", Verdict::Inconclusive), ("down", Verdict::Pass)] {
        let text = format!(
            "name = 't'\nduration = '9s'\ncluster.from = ['docker-compose.yml']\n\
             expect.finally = ['not (backup is {state})']"
        );
        let scenario = Scenario::parse(&text).expect("the scenario is valid");
        let runs = scenario.on("../../../apache/mirror-maker/docker-compose.yml").run_unchecked();
        assert_eq!(runs.expect("the scenario runs")[0].verdict, verdict, "{state}");
    }
}

/// The brokers start, a topic is created, and a producer sends records.
fn just_started(duration: &str) -> Scenario {
    let scenario = format!(
        r#"
        name     = "just-started"
        duration = "{duration}"
        clients  = [{{ id = "p1", produce = {{ topic = "orders", rate = "10/s", acks = "all" }} }}]
        [cluster]
        from   = ["docker-compose.yml"]
        topics = [{{ name = "orders", partitions = 1, replication-factor = 1 }}]
        "#
    );
    Scenario::parse(&scenario).expect("the scenario is valid")
}

/// The final state of each broker and the number of partitions it leads. Sorted, because the
/// brokers may start in any order.
fn brokers(run: &Run) -> String {
    let rows = run.final_state[1].rows.iter().map(|row| format!("{} {}", row[2], row[4]));
    let mut rows: Vec<String> = rows.collect();
    rows.sort();
    rows.join(", ")
}

#[test]
fn misconfigured_brokers_behave_like_real_kafka() {
    let all_exit = "exited 1 0, exited 1 0, exited 1 0";
    let cases = [
        ("wurstmeister-three-by-mistake", "20s", all_exit),
        // The ZooKeeper servers form three ensembles, and the brokers three clusters.
        ("wurstmeister-with-listeners", "20s", "controller 0, in another cluster -, serving 0"),
        // The brokers advertise localhost, so the controller cannot connect to the new leaders.
        ("wurstmeister-localhost-addresses", "20s", "controller 0, serving 0, serving 0"),
        // A broker refuses to start if its address or id is already registered.
        ("wurstmeister-one-address", "20s", "controller 0, exited 1 0, exited 1 0"),
        ("debezium-one-id", "20s", "controller 1, exited 1 0, exited 1 0"),
        // Each broker uses its own chroot.
        ("chroots", "20s", "controller 1, in another cluster -, in another cluster -"),
        // ZooKeeper never has a quorum, so the brokers time out and exit.
        ("confluent-localhost-lists", "45s", all_exit),
        ("confluent-mistakes", "20s", "controller 1, exited 1 0, exited 1 0"),
    ];
    for (directory, duration, expected) in cases {
        // With seed 1, two brokers register at the same time and do not see each other's address.
        let seed = if directory == "wurstmeister-one-address" { 2 } else { 1 };
        let runs = just_started(duration).on(file(directory).as_str()).seed(seed).run_unchecked();
        let run = runs.expect("the scenario runs").remove(0);
        assert_eq!(run.verdict, Verdict::Fail, "{directory}: the cluster is misconfigured");
        assert_eq!(brokers(&run), expected, "{directory}");
    }
}

fn on_compose_file(scenario: &str, services: &str) -> Scenario {
    let text = format!("services:\n{services}");
    let source = Source { name: "docker-compose.yml".to_owned(), text };
    let cluster = import_sources(&[source]).expect("a valid compose file");
    Scenario::parse(scenario).expect("the scenario is valid").on(cluster)
}

/// One ZooKeeper server and one broker with this restart policy.
fn small_server(policy: &str) -> String {
    format!(
        "  zoo:
    image: zookeeper:3.6.3
    restart: always
    volumes: [ 'zd:/data', 'zl:/datalog' ]
  shop:
    image: confluentinc/cp-kafka:7.4.0
    restart: {policy}
    stop_grace_period: 3s
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zoo:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://shop:9092
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    volumes: [ 'sd:/var/lib/kafka/data' ]
volumes: {{ zd: , zl: , sd: }}
"
    )
}

/// A controlled shutdown cannot complete without ZooKeeper, so Docker kills the broker after the
/// grace period. The broker then keeps exiting until its old session expires, and the restart
/// policy starts it before the last step does.
#[test]
fn a_restart_waits_for_the_grace_period_and_may_come_after_the_restart_policy() {
    let scenario = r#"
        name     = "restarts"
        duration = "70s"
        cluster  = { from = ["docker-compose.yml"] }
        [timeline]
        steps = [
          { at = "15s", do = "pause", nodes = "zoo", for = "5s" },
          { at = "15s", do = "stop", nodes = "shop", for = "1s" },
          { at = "65s", do = "start", nodes = "shop" },
        ]
        [expect]
        finally = ["shop is registered"]
        "#;
    let runs = on_compose_file(scenario, &small_server("always")).seed(1).assert_holds();
    let timeline = runs[0].timeline();
    assert!(timeline.contains("grace period") && timeline.contains("after exiting"), "{timeline}");
    assert!(runs[0].steps.last().is_some_and(|step| !step.had_effect()));
}

/// After a reboot, the broker exits because its old session is still open. Docker restarts it until
/// the session expires, which is 18 s plus up to two ticks after ZooKeeper recovers.
#[test]
#[ignore = "full suite"]
fn a_restart_policy_brings_a_broker_back_after_a_reboot() {
    let scenario = |end: &str| {
        format!(
            r#"
            name     = "reboot"
            duration = "100s"
            [cluster]
            from = ["docker-compose.yml"]
            [timeline]
            steps = [
              {{ id = "reboot", at = "20s", do = "kill", nodes = "zoo, shop" }},
              {{ id = "back", at = "reboot + 10s", do = "start", nodes = "zoo, shop" }},
            ]
            [expect]
            always  = [{{ condition = "shop is down", during = "reboot + 1s..back - 1s" }}]
            finally = ["{end}"]
            "#
        )
    };
    let eventually = "shop is registered and shop is serving";
    for policy in ["always", "unless-stopped", "on-failure"] {
        let scenario = scenario(eventually);
        on_compose_file(&scenario, &small_server(policy)).seeds(1..=50).assert_holds();
    }
    // Three restarts are too few, because the backoff between them is under a second.
    for policy in ["'no'", "on-failure:3"] {
        let scenario = scenario("shop is down");
        on_compose_file(&scenario, &small_server(policy)).seeds(1..=3).assert_holds();
    }
}

/// Without ZooKeeper, a controlled shutdown retries for longer than the grace period.
#[test]
fn a_container_that_does_not_stop_in_time_is_killed() {
    let scenario = r#"
        name     = "grace-period"
        duration = "60s"
        [cluster]
        from = ["docker-compose.yml"]
        [timeline]
        steps = [
          { id = "frozen", at = "20s", do = "pause", nodes = "shop" },
          { id = "stop", at = "21s", do = "stop", nodes = "shop" },
        ]
        [expect]
        finally = ["shop is down"]
        "#;
    let with_period = small_server("always");
    let by_default = with_period.replace("    stop_grace_period: 3s\n", "");
    for (file, killed_at) in [(with_period, "24.000 s"), (by_default, "31.000 s")] {
        let timeline = on_compose_file(scenario, &file).assert_holds()[0].timeline();
        let killed = timeline.lines().find(|line| line.contains("grace period"));
        assert!(killed.is_some_and(|line| line.contains(killed_at)), "{timeline}");
    }
}

#[test]
fn a_generated_broker_id_is_lost_with_the_disk() {
    let broker = |name: &str| {
        format!(
            "  {name}:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zoo:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://{name}:9092
"
        )
    };
    let services = format!(
        "  zoo:\n    image: zookeeper:3.6.3\n{}{}{}",
        broker("one"),
        broker("two"),
        broker("three")
    );
    let scenario = r#"
        name     = "another-id"
        duration = "100s"
        clients  = [{ id = "p1", produce = { topic = "orders", rate = "10/s", acks = "all" } }]
        [cluster]
        from   = ["docker-compose.yml"]
        topics = [{ name = "orders", partitions = 3, replication-factor = 3, min-insync-replicas = 2 }]
        [timeline]
        steps = [
          { id = "gone", at = "25s", do = "wipe", nodes = "one" },
          { id = "back", at = "gone + 30s", do = "start", nodes = "one" },
        ]
        [expect]
        outage  = [{ operation = "produce(p1)", may-begin = "gone - 1s..gone + 1s", ends = "<= gone + 23s" }]
        finally = ["one is registered", "under-replicated-partitions = 3", "lost(orders) = 0"]
        "#;
    on_compose_file(scenario, &services).seeds(1..=10).assert_holds();
}

/// Servers 4 and 5 were added, but the other three do not list them yet. The new servers follow the
/// leader and serve clients but do not vote, so the quorum is lost if two of the original three
/// fail.
#[test]
fn new_zookeepers_join_servers_that_do_not_list_them() {
    let entry = |id: u64| format!("server.{id}=z{id}:2888:3888;2181");
    let server = |(id, count): (u64, u64)| {
        let list = (1..=count).map(entry).collect::<Vec<_>>().join(" ");
        format!(
            "  z{id}:
    image: zookeeper:3.6.3
    environment: {{ ZOO_MY_ID: {id}, ZOO_SERVERS: \"{list}\" }}
"
        )
    };
    let services = [(1, 3), (2, 3), (3, 3), (4, 5), (5, 5)].map(server).concat();
    let scenario = r#"
        name     = "added-servers"
        duration = "60s"
        [cluster]
        from = ["docker-compose.yml"]
        [timeline]
        steps = [{ id = "down", at = "30s", do = "kill", nodes = "z1, z2" }]
        [expect]
        eventually = [{ condition = "z3 is leading and z4 is following and z5 is following", within = "10s after 1s" }]
        always     = [{ condition = "count(zk.servers is serving) = 5", during = "15s..29s" }]
        finally    = ["not zk.quorum", "count(zk.servers is serving) = 0"]
        "#;
    on_compose_file(scenario, &services).seeds(1..=50).assert_holds();
}

/// Four brokers in two racks. `replica-placement` checks that every partition has replicas in both.
#[test]
fn replicas_are_spread_over_racks() {
    let broker = |(id, rack): (u32, &str)| {
        format!(
            "  b{id}:\n    image: confluentinc/cp-kafka:5.5.0\n    environment:\n      \
             KAFKA_BROKER_ID: {id}\n      KAFKA_BROKER_RACK: {rack}\n      \
             KAFKA_ZOOKEEPER_CONNECT: zk:2181\n      \
             KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://b{id}:9092\n"
        )
    };
    let brokers: String = (1..).zip(["east", "east", "west", "west"]).map(broker).collect();
    let text = format!(
        "services:\n  zk:\n    image: confluentinc/cp-zookeeper:5.5.0\n    environment:\n      \
         ZOOKEEPER_CLIENT_PORT: 2181\n{brokers}"
    );
    let source = Source { name: "docker-compose.yml".to_owned(), text };
    let cluster = import_sources(&[source]).expect("the file is correct");
    let scenario = r#"
        name     = "two-racks"
        duration = "15s"
        [cluster]
        from   = ["docker-compose.yml"]
        topics = [{ name = "orders", partitions = 6, replication-factor = 3 }]
        "#;
    Scenario::parse(scenario)
        .expect("the scenario is valid")
        .on(cluster)
        .seeds(1..=5)
        .assert_holds();
}

const FILES: [&str; 4] = [
    include_str!("../../../../../clusters/wurstmeister-published/docker-compose.yml"),
    include_str!("../../../../../clusters/confluent-mistakes/docker-compose.yml"),
    include_str!("../../../../../clusters/debezium-three/docker-compose.yml"),
    include_str!("../../../../../clusters/chroots/docker-compose.yml"),
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    /// After any random change, a file that can still be imported can also be simulated.
    #[test]
    fn any_importable_cluster_runs_without_a_panic(
        file in 0..FILES.len(),
        at in any::<prop::sample::Index>(),
        new in "[\\PC0-9:/.,_-]{0,2}",
    ) {
        let text = FILES[file];
        let offsets: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
        let at = *at.get(&offsets);
        let length = text[at..].chars().next().map_or(0, char::len_utf8);
        let text = format!("{}{new}{}", &text[..at], &text[at + length..]);
        let source = Source { name: "docker-compose.yml".to_owned(), text };
        if let Ok(cluster) = import_sources(&[source]) {
            let runs = just_started("4s").on(cluster).run_unchecked();
            let violations = runs.iter().flatten().flat_map(|run| &run.violations);
            let panics: Vec<_> = violations.filter(|violation| violation.invariant == "panic").collect();
            prop_assert!(panics.is_empty(), "{panics:?}");
        }
    }
}
