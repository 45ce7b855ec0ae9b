//! The condition of each gate, and the command that waits for it.

use cluster::shell::quote;
use explore::runbook::Safeguard;

use super::Writer;
use crate::request::PlanRequest;

pub fn rule_of(safeguard: Safeguard, request: &PlanRequest) -> &'static str {
    match safeguard {
        Safeguard::InSync if matches!(request, PlanRequest::Replace(_)) => {
            "all replicas and voters on the other nodes are in sync, and no partition has its last \
             in-sync replica on this node"
        }
        Safeguard::InSync => "no partition is under-replicated and no voter is lagging",
        Safeguard::Moved => "no partition has a replica on this broker",
        Safeguard::ControllerFlag => {
            "until the last step, every controller starts with the migration flag enabled"
        }
        Safeguard::Copied => {
            "the metadata has been copied. If the copy does not start although all brokers are \
             registered, restart the active controller"
        }
        Safeguard::NoZkBrokers => "no broker is in ZooKeeper mode (MigratingZkBrokerCount is 0)",
        Safeguard::NoWriteLag => {
            "ZooKeeper has every metadata change (ZkWriteBehindLag is 0). If the lag keeps \
             growing, restart the active controller"
        }
        Safeguard::RaisedEpoch => {
            "/controller_epoch is not below kraft_controller_epoch in /migration"
        }
        Safeguard::ForgottenMigration => "/migration is deleted before the next attempt",
        Safeguard::OldDiskFormat => {
            "every broker has version 0 in meta.properties. If a broker has another version, wipe \
             its disk, but only while all of its partitions have other in-sync replicas"
        }
    }
}

impl Writer<'_> {
    /// Returns `None` if the step's own instructions establish the condition.
    pub(super) fn gate_command(&self, safeguard: Safeguard) -> Option<String> {
        let subject = self.request.subject().map(|name| self.id_of(name));
        let check = match (safeguard, subject) {
            (Safeguard::InSync, Some(id)) => format!("others_in_sync {id}"),
            (Safeguard::InSync, None) => "in_sync".to_owned(),
            (Safeguard::Moved, id) => format!("has_no_replicas {}", id?),
            (Safeguard::ControllerFlag, _) => return None,
            (Safeguard::Copied, _) => "is_copied".to_owned(),
            (Safeguard::NoZkBrokers, _) => "metric_is_zero MigratingZkBrokerCount".to_owned(),
            (Safeguard::NoWriteLag, _) => "metric_is_zero ZkWriteBehindLag".to_owned(),
            (Safeguard::RaisedEpoch, _) => "epoch_is_raised".to_owned(),
            (Safeguard::ForgottenMigration, _) => "is_forgotten".to_owned(),
            (Safeguard::OldDiskFormat, _) => return Some(self.disk_format_checks()),
        };
        Some(format!("wait_for {check}"))
    }

    fn disk_format_checks(&self) -> String {
        let mut checks = Vec::new();
        for broker in &self.cluster.brokers {
            let written = broker.list("log.dirs").chain(broker.list("log.dir")).next();
            let directory = match written {
                _ if self.cluster.platform.has_generated_addresses => "\"${LOG_DIR:?}\"".to_owned(),
                written => quote(written.unwrap_or("/tmp/kafka-logs")),
            };
            let name = &broker.name;
            checks.push(format!("on_node {name} grep -x version=0 -- {directory}/meta.properties"));
        }
        checks.join(" &&\n  ")
    }
}
