//! The Kafka and ZooKeeper handles of guests.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rehearsal::build::*;
use rehearsal::guest::kafka::{Consumer, ErrorCode, KafkaError, Producer, Record};
use rehearsal::guest::zookeeper::{
    CreateMode, SessionState, WatchEvent, ZooKeeper, ZooKeeperError,
};
use rehearsal::guest::{Shared, name, now, task, time};
use rehearsal::results::ExpectationStatus;
use rehearsal::{Scenario, ScenarioError, Verdict};

const SECOND: Duration = Duration::from_secs(1);
const RECORDS: u8 = 100;
const EARLIEST: (&str, &str) = ("auto.offset.reset", "earliest");
const MANUAL_COMMIT: (&str, &str) = ("enable.auto.commit", "false");

/// The values that the consumers have stored.
const STORED: Shared<BTreeSet<Vec<u8>>> = Shared::new("stored");

fn with_orders(name: &str, partitions: i32) -> Builder {
    let orders = topic("orders").partitions(partitions).replication_factor(3);
    let kafka = cluster().controllers(1).brokers(3).topic(orders.min_insync_replicas(2));
    Scenario::builder(name)
        .duration(secs(60))
        .cluster(kafka.kafka_config("offsets.topic.num.partitions", "1"))
}

fn member(properties: &[(&str, &str)]) -> Result<Consumer, KafkaError> {
    let mut all = vec![("group.id", "billing"), ("session.timeout.ms", "6000"), EARLIEST];
    all.extend_from_slice(properties);
    Consumer::subscribe("orders", &all)
}

/// Starts five concurrent sends per second.
async fn shop(acks: &'static str) -> Result<(), KafkaError> {
    let producer = Arc::new(Producer::new("orders", &[("acks", acks)])?);
    let mut sends = Vec::new();
    for number in 0..RECORDS {
        let producer = producer.clone();
        sends
            .push(task::spawn(async move { producer.send(Some(&[number % 10]), &[number]).await }));
        time::sleep(SECOND / 5).await;
    }
    for send in sends {
        send.await.expect("the task does not panic")?;
    }
    Ok(())
}

async fn next_offsets(consumer: &Consumer) -> Result<Vec<i64>, KafkaError> {
    Ok(consumer.poll(SECOND * 20).await?.iter().map(|record| record.offset).collect())
}

#[test]
fn a_failover_and_cancelled_polls_keep_each_key_in_order() -> Result<(), ScenarioError> {
    async fn reader() -> Result<(), KafkaError> {
        let consumer = Consumer::subscribe("orders", &[EARLIEST])?;
        let mut records: Vec<Record> = Vec::new();
        while now() < SECOND * 55 {
            if let Ok(polled) = time::timeout(SECOND / 10, consumer.poll(SECOND)).await {
                records.extend(polled?);
            }
        }
        for key in 0..10 {
            let of_key = records.iter().filter(|record| record.key == Some(vec![key]));
            let values = Vec::from_iter(of_key.map(|record| record.value[0]));
            assert_eq!(values, Vec::from_iter((key..RECORDS).step_by(10)));
        }
        Ok(())
    }

    with_orders("failover", 2)
        .step(kill("leader(orders-0)").at(secs(12)).lasting(secs(15)))
        .expect(no_data_loss())
        .guest_client("shop", || shop("all"))
        .guest_client("reader", reader)
        .build()?
        .seeds(1..=2)
        .assert_holds();
    Ok(())
}

#[test]
fn a_killed_member_loses_records_only_if_it_commits_first() -> Result<(), ScenarioError> {
    async fn billing(commits_first: bool) -> Result<(), KafkaError> {
        let consumer = member(&[MANUAL_COMMIT, ("max.poll.records", "3")])?;
        loop {
            let records = consumer.poll(SECOND).await?;
            if commits_first {
                let _ = consumer.commit().await;
            }
            if name() == "billing-1" && now() > SECOND * 15 && !records.is_empty() {
                std::future::pending::<()>().await;
            }
            STORED.with(|stored| stored.extend(records.into_iter().map(|record| record.value)));
            let _ = consumer.commit().await;
        }
    }

    for commits_first in [false, true] {
        with_orders("rebalance", 2)
            .step(kill("billing-1").at(secs(25)))
            .guest_client("shop", || shop("all"))
            .guest_server("billing-1", move || billing(commits_first))
            .guest_server("billing-2", move || billing(commits_first))
            .final_check(move || {
                let count = STORED.with(|stored| stored.len());
                assert_eq!(count < usize::from(RECORDS), commits_first, "{count} were stored");
            })
            .build()?
            .seeds(1..=2)
            .assert_holds();
    }
    Ok(())
}

#[test]
fn auto_commit_covers_only_the_records_of_earlier_polls() -> Result<(), ScenarioError> {
    async fn billing() -> Result<(), KafkaError> {
        let properties = [("auto.commit.interval.ms", "1000"), ("max.poll.records", "2")];
        time::sleep(SECOND * 5).await;
        let crashing = member(&properties)?;
        for offsets in [[0, 1], [2, 3]] {
            assert_eq!(next_offsets(&crashing).await?, offsets);
            time::sleep(SECOND * 2).await;
        }
        drop(crashing);

        for offsets in [[2, 3], [4, 5]] {
            let closing = member(&properties)?;
            assert_eq!(next_offsets(&closing).await?, offsets);
            closing.close().await;
            assert_eq!(closing.poll(SECOND).await, Err(KafkaError::Closed));
        }
        Ok(())
    }

    with_orders("auto-commit", 1)
        .guest_client("shop", || shop("all"))
        .guest_client("billing", billing)
        .build()?
        .seeds(1..=2)
        .assert_holds();
    Ok(())
}

#[test]
fn heartbeats_keep_a_member_until_its_poll_interval_expires() -> Result<(), ScenarioError> {
    async fn billing() -> Result<(), KafkaError> {
        let consumer =
            member(&[MANUAL_COMMIT, ("max.poll.interval.ms", "10000"), ("max.poll.records", "1")])?;
        assert_eq!(next_offsets(&consumer).await?, [0]);
        time::sleep(SECOND * 8).await;
        consumer.commit().await?;

        assert_eq!(next_offsets(&consumer).await?, [1]);
        time::sleep(SECOND * 11).await;
        assert_eq!(consumer.commit().await, Err(KafkaError::CommitFailed));
        assert_eq!(next_offsets(&consumer).await?, [1]);
        assert_eq!(consumer.assignment(), [0]);
        Ok(())
    }

    with_orders("poll-interval", 1)
        .expect(sometimes("poll-timer-expired"))
        .guest_client("shop", || shop("all"))
        // Spawning requires the consumer's futures to be `Send`.
        .guest_client("billing", || async { task::spawn(billing()).await.expect("no panic") })
        .build()?
        .seeds(1..=2)
        .assert_holds();
    Ok(())
}

#[test]
fn unsupported_properties_and_fencing_are_errors() -> Result<(), ScenarioError> {
    async fn billing() -> Result<(), KafkaError> {
        for property in [("ack", "1"), ("acks", "0"), ("retries", "x"), ("transactional.id", "t")] {
            let result = Producer::new("orders", &[property]);
            assert!(matches!(result, Err(KafkaError::InvalidConfig(_))), "{property:?}");
        }

        let old = member(&[("group.instance.id", "a")])?;
        old.poll(SECOND * 10).await?;
        member(&[("group.instance.id", "a")])?.poll(SECOND * 10).await?;
        assert_eq!(old.poll(SECOND).await, Err(KafkaError::Broker(ErrorCode::FENCED_INSTANCE_ID)));
        Ok(())
    }

    with_orders("errors", 1).guest_client("billing", billing).build()?.seed(1).assert_holds();
    Ok(())
}

#[test]
fn records_that_a_guest_loses_with_acks_1_are_data_loss() -> Result<(), ScenarioError> {
    let runs = with_orders("acks-1", 1)
        .step(partition("leader(orders-0)", "controllers").at(secs(8)).lasting(secs(25)))
        .expect(allowed_loss("orders", LossCause::AcksOne))
        .expect(no_data_loss())
        .guest_client("shop", || async {
            time::sleep(SECOND * 5).await;
            shop("1").await
        })
        .build()?
        .seed(1)
        .run_unchecked()?;
    assert_eq!(runs[0].verdict, Verdict::Fail);
    assert!(runs[0].impact.lost_records() > 0);
    Ok(())
}

#[test]
fn expectations_without_evidence_about_guests_are_not_evaluated() -> Result<(), ScenarioError> {
    let idle = with_orders("idle", 1);
    let busy = with_orders("busy", 1).client(client("load").does(produce("orders").rate(1)));
    for builder in [
        idle.clone().expect(no_data_loss()),
        idle.expect(finally("redelivered(billing) = 0")),
        // The guest could be a second member of this group.
        busy.clone()
            .client(client("reader").does(consume("orders").group("billing")))
            .expect(finally("redelivered(billing) = 0")),
        busy.clone().expect(no_duplicates()),
        busy.clone().expect(max_outage(secs(5))),
        busy.expect(no_outages()),
    ] {
        let scenario = builder.duration(secs(15)).guest_client("shop", || async {}).build()?;
        let runs = scenario.seed(1).run_unchecked()?;
        assert_eq!(runs[0].verdict, Verdict::Inconclusive);
        assert_eq!(runs[0].expectations[0].status, ExpectationStatus::NotEvaluated);
    }
    Ok(())
}

#[test]
fn an_expired_session_stays_dead_and_triggers_watches() -> Result<(), ScenarioError> {
    async fn owner() -> Result<(), ZooKeeperError> {
        let zk = ZooKeeper::connect(SECOND * 6).await?;
        time::sleep(SECOND * 5).await;
        zk.create("/leader", b"a", CreateMode::Ephemeral).await?;
        assert_eq!(zk.set_data("/leader", b"b", Some(1)).await, Err(ZooKeeperError::BadVersion));
        let (_, stat, watch) = zk.get_data_and_watch("/leader").await?;
        assert_eq!(stat.ephemeral_owner, zk.session_id());

        assert_eq!(zk.state_changed(SessionState::Connected).await, SessionState::Disconnected);
        assert_eq!(watch.await, Err(ZooKeeperError::SessionExpired));
        assert_eq!(zk.exists("/leader").await, Err(ZooKeeperError::SessionExpired));
        assert_eq!(zk.state(), SessionState::Expired);
        Ok(())
    }

    async fn standby() -> Result<(), ZooKeeperError> {
        let zk = ZooKeeper::connect(SECOND * 6).await?;
        for event in [WatchEvent::Created, WatchEvent::Deleted] {
            let (_, watch) = zk.exists_and_watch("/leader").await?;
            assert_eq!(watch.await?, event);
        }

        zk.create("/queue", b"", CreateMode::Persistent).await?;
        let (_, watch) = zk.get_children_and_watch("/queue").await?;
        let path = zk.create("/queue/", b"", CreateMode::EphemeralSequential).await?;
        assert_eq!(path, "/queue/0000000000");
        assert_eq!(watch.await?, WatchEvent::ChildrenChanged);
        assert_eq!(zk.delete("/queue", None).await, Err(ZooKeeperError::NotEmpty));
        zk.close().await;
        ZooKeeper::connect(SECOND * 6).await?.delete("/queue", Some(0)).await
    }

    Scenario::builder("session-expiry")
        .duration(secs(60))
        .cluster(cluster().zookeepers(3))
        .step(isolate("owner").at(secs(20)).lasting(secs(15)))
        .guest_client("owner", owner)
        .guest_client("standby", || async { task::spawn(standby()).await.expect("no panic") })
        .build()?
        .seeds(1..=2)
        .assert_holds();
    Ok(())
}
