//! The active controller for one epoch (`QuorumController`): activation and background tasks. After
//! each call, the owner appends [`QuorumController::take_batch`] to the metadata log.

use bytes::Bytes;
use machine::{Context, Duration, Instant, defect};

use super::cluster_control_manager::ClusterControlManager;
use super::controller_event::ControllerEvent;
use super::feature_control_manager::{write_activation_records, write_bootstrap_records};
use super::metadata_writer::{MetadataChange, MetadataWriter, QuorumControllerConfig};
use super::replication_control_manager::{elect_all_leaders, needs_election};
use crate::mechanism::ControllerTasks;
use crate::metadata::{EmptyRecord, MetadataImage, MetadataRecord};

/// The minimum task interval. A shorter interval would starve all other work.
const TASK_INTERVAL_MIN: Duration = Duration::from_millis(1);

pub struct QuorumController {
    pub metadata: MetadataWriter,
    pub cluster_control: ClusterControlManager,
    fencing_at: Option<Instant>,
    no_op_at: Option<Instant>,
    preferred_election_at: Option<Instant>,
    unclean_election_at: Option<Instant>,
    /// Whether partitions may need elections that have not been scheduled yet.
    has_partition_changes: bool,
}

impl QuorumController {
    /// Activates the controller. The image must contain all records from earlier epochs.
    pub fn activate(config: QuorumControllerConfig, image: MetadataImage, now: Instant) -> Self {
        let mut is_new_log = image.features.is_empty();
        let mut metadata = MetadataWriter::new(config, image);
        defect!(metadata.config.mechanisms, RepeatsBootstrapRecords => is_new_log = true);
        if is_new_log {
            write_bootstrap_records(&mut metadata);
        } else {
            write_activation_records(&mut metadata);
        }
        Self {
            cluster_control: ClusterControlManager::activate(&metadata, now),
            metadata,
            fencing_at: None,
            no_op_at: None,
            preferred_election_at: None,
            unclean_election_at: None,
            has_partition_changes: true,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([
            self.fencing_at,
            self.no_op_at,
            self.preferred_election_at,
            self.unclean_election_at,
        ])
    }

    /// Runs one task that is due, and returns false if there is none.
    pub fn run_task(&mut self, cx: &mut Context<'_, ControllerEvent>) -> bool {
        let now = cx.now();
        let is_due = |at: &mut Option<Instant>| at.take_if(|at| *at <= now).is_some();
        if is_due(&mut self.fencing_at) {
            if let Some(broker) = self.cluster_control.fence_stale_broker(&mut self.metadata, now) {
                cx.emit(ControllerEvent::SessionExpired(broker));
                self.fencing_at = Some(now);
            }
        } else if is_due(&mut self.no_op_at) {
            // The NoOp record is written even if the controller is busy (KIP-835).
            self.metadata.write(MetadataRecord::NoOp(EmptyRecord {}));
        } else if is_due(&mut self.preferred_election_at) {
            elect_all_leaders(&mut self.metadata, false);
            self.has_partition_changes = true;
        } else if is_due(&mut self.unclean_election_at) {
            elect_all_leaders(&mut self.metadata, true);
            self.has_partition_changes = true;
        } else {
            return false;
        }
        true
    }

    /// Returns the record values written since the last call, which must be committed atomically,
    /// and the changes that they make.
    pub fn take_batch(&mut self, now: Instant) -> (Vec<Bytes>, Vec<MetadataChange>) {
        let (records, changes) = self.metadata.take_batch();
        self.has_partition_changes |= !changes.is_empty();
        self.schedule_tasks(now);
        (records, changes)
    }

    fn schedule_tasks(&mut self, now: Instant) {
        let config = &self.metadata.config;
        let image = self.metadata.image();
        let is_periodic = config.mechanisms.controller_tasks == ControllerTasks::Periodic;
        let schedule = |at: &mut Option<Instant>, interval: Duration| {
            at.get_or_insert(now + interval.max(TASK_INTERVAL_MIN));
        };
        if self.metadata.is_in_pre_migration() {
            self.fencing_at = None;
        } else if is_periodic {
            schedule(&mut self.fencing_at, config.session_timeout.divided_by(8));
        } else {
            self.fencing_at = self.cluster_control.next_expiry();
        }
        if config.idle_interval_max > Duration::ZERO {
            schedule(&mut self.no_op_at, config.idle_interval_max);
        }
        if self.metadata.is_in_pre_migration() || !std::mem::take(&mut self.has_partition_changes) {
            return;
        }
        let is_needed = |is_unclean| {
            is_periodic
                || image.partitions().any(|(_, partition)| needs_election(partition, is_unclean))
        };
        if let Some(interval) = config.imbalance_check_interval
            && is_needed(false)
        {
            schedule(&mut self.preferred_election_at, interval);
        }
        if is_needed(true) {
            schedule(&mut self.unclean_election_at, config.unclean_election_interval);
        }
    }
}
