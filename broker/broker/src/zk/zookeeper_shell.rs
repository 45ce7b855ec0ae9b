//! `zookeeper-shell`, which an operator uses to edit Kafka's znodes during a rollback.

use kafka_wire::id::ControllerEpoch;
use machine::{Duration, Input, Instant, Machine};
use serde::{Deserialize, Serialize};
use zookeeper::client::ConnectString;
use zookeeper::error_code::NO_NODE;

use super::kafka_zk_client::{KafkaZkClient, RequestOwner, ZkClientEvent, ZkError};
use super::requests::{create, data_and_stat, delete, get_data, set_data};
use super::zk_call::ZkReply;
use super::znode::{self, CONTROLLER_EPOCH, MIGRATION, MigrationZnode};
use crate::event::{BrokerContext, BrokerEvent};

const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// A shell command. Paths are relative to the brokers' chroot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShellCommand {
    Delete {
        path: String,
    },
    /// Creates the znode if it is missing.
    Set {
        path: String,
        data: String,
    },
    /// Raises `/controller_epoch` above the KRaft epoch in `/migration`, if the KRaft epoch is
    /// higher (KAFKA-20488).
    RaiseControllerEpoch,
}

/// Runs one shell command. It waits for ZooKeeper indefinitely, like an operator who keeps
/// retrying.
pub struct ZooKeeperShell {
    command: ShellCommand,
    client: KafkaZkClient,
    replies: Vec<ZkReply>,
    result: Option<Result<(), ZkError>>,
}

impl ZooKeeperShell {
    pub fn new(connect: ConnectString, command: ShellCommand) -> Self {
        let client = KafkaZkClient::new(connect, SESSION_TIMEOUT, 1);
        Self { command, client, replies: Vec::new(), result: None }
    }

    fn advance(&mut self, cx: &mut BrokerContext<'_>) {
        use ShellCommand::{Delete, RaiseControllerEpoch, Set};
        let request = match (&self.command, &self.replies[..]) {
            (Delete { path }, []) => Some(delete(&**path)),
            (Set { path, data }, []) => Some(set_data(&**path, data.clone().into(), -1)),
            (Set { path, data }, [Err(ZkError::ErrorCode(NO_NODE))]) => {
                Some(create(&**path, Some(data.clone().into())))
            }
            (RaiseControllerEpoch, []) => Some(get_data(MIGRATION, false)),
            (RaiseControllerEpoch, [Ok(_)]) => Some(get_data(CONTROLLER_EPOCH, false)),
            (RaiseControllerEpoch, [migration, epoch]) => raised_epoch(migration, epoch)
                .map(|epoch| set_data(CONTROLLER_EPOCH, epoch.to_string().into(), -1)),
            _ => None,
        };
        if let Some(request) = request {
            self.client.submit(RequestOwner::Admin(0), request, cx);
        } else {
            self.result = self.replies.pop().map(|last| last.map(drop));
            self.client.close(cx);
        }
    }
}

fn raised_epoch(migration: &ZkReply, epoch: &ZkReply) -> Option<ControllerEpoch> {
    let of_kraft = MigrationZnode::from_json(data_and_stat(migration)?.0)?.kraft_controller_epoch;
    let stored = znode::parse_controller_epoch(data_and_stat(epoch)?.0)?;
    (of_kraft.0 > stored.0).then(|| ControllerEpoch(of_kraft.0.saturating_add(1)))
}

impl Machine for ZooKeeperShell {
    type Event = BrokerEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut BrokerContext<'_>) {
        if input == Input::Booted {
            self.client.start(cx);
            return self.advance(cx);
        }
        let mut events = Vec::new();
        self.client.handle(&input, cx, &mut events);
        for event in events {
            match (event, self.result) {
                (ZkClientEvent::Reply { result: Err(ZkError::SessionExpired), .. }, None) => {
                    self.advance(cx)
                }
                (ZkClientEvent::Reply { result, .. }, None) => {
                    self.replies.push(result);
                    self.advance(cx);
                }
                (ZkClientEvent::Closed, Some(Ok(()))) => cx.exit(0, "stopped"),
                (ZkClientEvent::Closed, Some(Err(error))) => {
                    cx.exit(1, &error.describe("its znode"))
                }
                _ => {}
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.client.wake_at()
    }

    fn view(&self) {}
}
