//! Tests of the exact sequence of disk calls that a server makes.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;

use insta::assert_snapshot;
use machine::testing::MachineHarness;
use machine::{Context, Duration, Input, Instant, Machine};
use zookeeper::data_tree::DataTree;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, SessionId, Zxid};
use zookeeper::mechanism::{EpochFile, Mechanisms, Truncation};
use zookeeper::persistence::{Recovered, Storage, StorageConfig, StorageEvent};
use zookeeper::release::{ZooKeeperRelease, table};
use zookeeper::txn::{Acl, Txn, TxnHeader, TxnLogEntry};

use crate::server_harness::zxid;

/// A state machine that contains only the storage and a tree to snapshot.
pub struct StorageMachine {
    pub storage: Storage,
    pub tree: DataTree,
    /// Whether neither a recovery nor an installation is in progress.
    pub ready: bool,
    pub recovered: Option<Box<Recovered>>,
    pub accepted_epoch: Epoch,
    pub current_epoch: Epoch,
    pub commands: Commands,
    uncommitted: VecDeque<Arc<TxnLogEntry>>,
}

/// Commands to execute at the next wake-up.
pub type Commands = Rc<RefCell<VecDeque<Command>>>;

#[derive(Clone, Debug)]
pub enum Command {
    Append(Arc<TxnLogEntry>),
    /// Applies the given number of synced transactions to the tree.
    Commit(usize),
    Snapshot {
        synced: bool,
    },
    Recover,
    Truncate(Zxid),
    /// Replaces this server's tree with a leader's.
    Install(DataTree),
    AcceptEpoch(u32),
    EnterEpoch(u32),
}
use Command::*;

impl StorageMachine {
    pub fn new(config: StorageConfig, commands: Commands) -> Self {
        Self {
            storage: Storage::new(config),
            tree: DataTree::new(),
            ready: false,
            recovered: None,
            accepted_epoch: Epoch(0),
            current_epoch: Epoch(0),
            commands,
            uncommitted: VecDeque::new(),
        }
    }

    fn perform(&mut self, command: Command, cx: &mut Context<'_, QuorumPeerEvent>) {
        match command {
            Append(entry) => {
                self.uncommitted.push_back(entry.clone());
                self.storage.append(entry, cx);
            }
            Commit(count) => {
                let synced = self.storage.last_synced_zxid();
                let is_synced = |entry: &mut Arc<TxnLogEntry>| entry.header.zxid <= synced;
                for _ in 0..count {
                    let Some(entry) = self.uncommitted.pop_front_if(is_synced) else { return };
                    self.tree.process_txn(&entry.header, &entry.txn);
                }
            }
            Snapshot { synced } => self.storage.take_snapshot(&self.tree, synced, cx),
            Recover => self.storage.recover(cx),
            Truncate(to) => {
                self.ready = false;
                self.recovered = None;
                self.storage.truncate(to, cx);
            }
            Install(tree) => {
                self.ready = false;
                self.recovered = None;
                self.tree = tree;
                self.uncommitted.clear();
                self.storage.reset_after_install(self.tree.last_zxid(), cx);
                self.storage.take_snapshot(&self.tree, true, cx);
            }
            AcceptEpoch(epoch) => self.storage.set_accepted_epoch(Epoch(epoch), cx),
            EnterEpoch(epoch) => self.storage.set_current_epoch(Epoch(epoch), cx),
        }
    }
}

impl Machine for StorageMachine {
    type Event = QuorumPeerEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, QuorumPeerEvent>) {
        let commands = std::mem::take(&mut *self.commands.borrow_mut());
        if input == Input::Booted {
            self.storage.recover(cx);
        } else if commands.is_empty() {
            self.storage.handle(&input, &self.tree, cx);
        }
        for command in commands {
            self.perform(command, cx);
        }
        while let Some(event) = self.storage.next_event() {
            match event {
                StorageEvent::Recovered(recovered) => {
                    self.tree = recovered.tree.clone();
                    self.uncommitted.clear();
                    self.ready = true;
                    self.recovered = Some(recovered);
                }
                StorageEvent::SnapshotTaken { .. } => self.ready = true,
                StorageEvent::AcceptedEpochPersisted { epoch } => self.accepted_epoch = epoch,
                StorageEvent::CurrentEpochPersisted { epoch } => self.current_epoch = epoch,
                StorageEvent::Unreadable(why) => cx.emit(QuorumPeerEvent::StartupFailed(why)),
                StorageEvent::Synced { .. } | StorageEvent::Failed { .. } => {}
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.storage.wake_at()
    }

    fn view(&self) {}
}

pub fn config(mechanisms: Mechanisms) -> StorageConfig {
    StorageConfig {
        data_dir: "/d".into(),
        data_log_dir: "/d".into(),
        snap_count: 1_000,
        snap_retain_count: 3,
        purge_interval: Duration::ZERO,
        force_sync: true,
        mechanisms,
    }
}

/// Appends a transaction that creates `/n<counter>`.
pub fn append(epoch: u32, counter: u32) -> Command {
    let txn = Txn::Create {
        path: format!("/n{counter}").into(),
        data: Some("x".into()),
        acl: Acl::open_acl_unsafe(),
        ephemeral: false.into(),
        parent_cversion: counter.cast_signed(),
    };
    let session = SessionId(7);
    let time_ms = 1_600_000_000_000;
    let header = TxnHeader { session, cxid: 1, zxid: zxid(epoch, counter), time_ms };
    Append(TxnLogEntry::new(header, txn).into())
}

/// Starts a server on an empty disk.
pub fn started(config: StorageConfig) -> MachineHarness<StorageMachine> {
    let mut storage = MachineHarness::new(StorageMachine::new(config, Commands::default()));
    storage.boot().advance(Duration::ZERO);
    storage
}

pub fn send(
    storage: &mut MachineHarness<StorageMachine>,
    commands: impl IntoIterator<Item = Command>,
) {
    for command in commands {
        storage.machine().commands.borrow_mut().push_back(command);
        storage.deliver(Input::Woke).advance(Duration::ZERO);
    }
}

/// Returns the transcript of `commands` on a new server that has already executed `before`.
fn transcript(
    config: StorageConfig,
    before: impl IntoIterator<Item = Command>,
    commands: impl IntoIterator<Item = Command>,
) -> String {
    let mut storage = started(config);
    send(&mut storage, before);
    storage.take_transcript();
    send(&mut storage, commands);
    storage.take_transcript()
}

#[test]
fn a_server_starts_on_an_empty_disk() {
    assert_snapshot!(started(config(Mechanisms::default())).take_transcript());
}

#[test]
fn transactions_that_arrive_during_a_sync_share_the_next_one() {
    let mut storage = started(config(Mechanisms::default())).with_manual_sync();
    storage.take_transcript();
    send(&mut storage, [append(1, 1), append(1, 2), append(1, 3)]);
    storage.complete_syncs();
    assert_snapshot!(storage.take_transcript());
}

#[test]
fn transactions_can_be_acknowledged_before_they_are_on_disk() {
    let unsynced = StorageConfig { force_sync: false, ..config(Mechanisms::default()) };
    let mut storage = started(unsynced).with_manual_sync();
    storage.take_transcript();
    send(&mut storage, [append(1, 1)]);
    assert_eq!(storage.machine().storage.last_synced_zxid(), zxid(1, 1));
    assert_eq!(storage.take_transcript().matches("  syncs /").count(), 0);
}

#[test]
fn released_versions_do_not_sync_the_epoch_file_directory() {
    let released = table::V3_6_3.mechanisms();
    let texts = [EpochFile::RenameAndSyncDirectory, released.epoch_file].map(|epoch_file| {
        let config = config(Mechanisms { epoch_file, ..released.clone() });
        format!("== {epoch_file:?}\n{}", transcript(config, [], [AcceptEpoch(3), EnterEpoch(3)]))
    });
    assert_snapshot!(texts.concat());
}

#[test]
fn old_versions_keep_the_snapshots_of_truncated_transactions() {
    let released = table::V3_4_6.mechanisms();
    let texts = [Truncation::DiscardsNewerSnapshots, released.truncation].map(|truncation| {
        let config = config(Mechanisms { truncation, ..released.clone() });
        let before =
            [append(1, 1), append(1, 2), Commit(2), Snapshot { synced: true }, append(1, 3)];
        let commands = [Truncate(zxid(1, 1)), append(2, 1)];
        format!("== {truncation:?}\n{}", transcript(config, before, commands))
    });
    assert_snapshot!(texts.concat());
}

#[test]
fn a_full_log_rolls_triggers_a_snapshot_and_is_purged_later() {
    let hour = Duration::from_secs(3_600);
    let snap_count = 2;
    let snap_retain_count = 1;
    let purge_interval = hour;
    let config = config(Mechanisms::default());
    let config = StorageConfig { snap_count, snap_retain_count, purge_interval, ..config };
    let mut storage = started(config);
    storage.take_transcript();
    send(&mut storage, (1..=5).flat_map(|counter| [append(1, counter), Commit(1)]));
    storage.comment("an hour later").advance(hour);
    let names: Vec<_> = storage.disk().files().keys().cloned().collect();
    assert_snapshot!(storage.take_transcript() + &names.join("\n"));
}

#[test]
fn installing_a_tree_starts_a_new_log_and_truncates_the_old_one() {
    let before = [append(1, 1), append(1, 2), append(1, 3)];
    let mut tree = DataTree::new();
    tree.advance_last_zxid(zxid(1, 2));
    let commands = [Install(tree), append(2, 1)];
    assert_snapshot!(transcript(config(Mechanisms::default()), before, commands));
}

/// The last events of a server that has logged `first` and restarts on these files.
fn restart(release: &'static ZooKeeperRelease, first: Command, files: &[(&str, &str)]) -> String {
    let mut storage = started(config(release.mechanisms()));
    send(&mut storage, [first]);
    for (name, text) in files {
        storage.disk().write_file(&format!("/d/version-2/{name}"), *text);
    }
    storage.take_transcript();
    let machine = StorageMachine::new(config(release.mechanisms()), Commands::default());
    storage.restart(machine).advance(Duration::ZERO);
    let text = storage.take_transcript();
    let events: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("  * ")).collect();
    format!("{release}, {files:?}: {}\n", events.join(", "))
}

#[test]
fn some_versions_refuse_to_start_on_some_files() {
    let mut text = String::new();
    for release in [table::V3_6_3, table::V3_4_14] {
        text += &restart(release, append(1, 1), &[("log.100000002", "")]);
    }
    for release in [table::V3_6_3, table::V3_4_6] {
        text += &restart(release, append(1, 8), &[]);
    }
    for (accepted, current) in [("2", "3"), ("x", "1"), ("4", "1"), ("1", "1")] {
        let files = [("acceptedEpoch", accepted), ("currentEpoch", current)];
        text += &restart(table::V3_4_14, append(2, 1), &files);
    }
    for unfinished in
        [&[("currentEpoch", "1")][..], &[("currentEpoch", "1"), ("currentEpoch.tmp", "2")]]
    {
        text += &restart(table::V3_6_3, append(2, 1), unfinished);
    }
    assert_snapshot!(text);
}
