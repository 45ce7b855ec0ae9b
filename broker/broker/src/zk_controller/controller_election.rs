//! Elects the controller: the first broker to create `/controller` also increments the controller
//! epoch in the same transaction (`KafkaController.elect`,
//! `KafkaZkClient.registerControllerAndIncrementControllerEpoch`). Then it reads the state of the
//! cluster from ZooKeeper (`onControllerFailover`).

use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch};
use locales::phrase;
use machine::{Duration, defect};
use zookeeper::error_code;
use zookeeper::wire::client::Request;

use super::broker_change::{add_channels, read_brokers};
use super::controller_state::{ControllerState, write_result};
use super::event_in_progress::ZkResult;
use super::partition_reassignment::resume_reassignments;
use super::partition_state_machine::{trigger_online_partitions, update_leader_and_isr_cache};
use super::replica_leader_election::process_preferred_replica_election;
use super::replica_state_machine::{move_replicas_offline, move_replicas_online};
use super::topic_change::read_topics;
use super::topic_deletion_manager::{process_topic_deletion, resume_deletions};
use crate::config::{MIGRATION_ENABLE, has_broker_key};
use crate::event::BrokerContext;
use crate::zk::requests::{
    self, children, create, create_ephemeral, data_and_stat, delete, exists, get_children2,
    get_data, set_data,
};
use crate::zk::znode::{
    CONTROLLER, CONTROLLER_EPOCH, ISR_CHANGE_NOTIFICATION, LOG_DIR_EVENT_NOTIFICATION,
    PREFERRED_REPLICA_ELECTION, controller_from_json, controller_json, kraft_controller_json,
    parse_controller_epoch,
};

/// The delay between a failover and the first preferred leader check.
const FIRST_REBALANCE: Duration = Duration::from_secs(5);

/// Reads the current controller and watches for changes. Resigns if it is another broker. With
/// `elect`, tries to become the controller if there is none.
pub fn check_controller(controller: &mut ControllerState, elect: bool) {
    let requests = vec![exists(CONTROLLER, true), get_data(CONTROLLER, true)];
    controller.event.request(requests, move |controller, replies, cx| {
        match controller_id(&replies[1]) {
            Some(id) if id == controller.config.id => {}
            Some(_) => {
                defect!(cx, StaysControllerAfterExpiry => return);
                controller
                    .resign(phrase!("resign-replaced", "another broker is the controller"), cx);
            }
            None => {
                controller.resign(phrase!("resign-znode-deleted", "/controller was deleted"), cx);
                if elect {
                    read_controller_epoch(controller);
                }
            }
        }
    });
}

fn read_controller_epoch(controller: &mut ControllerState) {
    let read = get_data(CONTROLLER_EPOCH, false);
    controller.event.request(vec![read], |controller, replies, cx| {
        if replies[0] == Err(error_code::NO_NODE) {
            let create = requests::write(create(CONTROLLER_EPOCH, Some(b"0".to_vec())));
            controller.event.request(vec![create], |controller, replies, cx| {
                match write_result(&replies[0]) {
                    Ok(_) => register_controller(controller, ControllerEpoch(0), 0, cx),
                    Err(_) => read_controller_epoch(controller),
                }
            });
        } else if let Some((epoch, version)) = controller_epoch(&replies[0]) {
            register_controller(controller, epoch, version, cx);
        }
    });
}

/// Creates `/controller` and increments the epoch atomically.
fn register_controller(
    controller: &mut ControllerState,
    last: ControllerEpoch,
    epoch_zk_version: i32,
    cx: &mut BrokerContext<'_>,
) {
    let mut epoch = ControllerEpoch(last.0.saturating_add(1));
    defect!(cx, ReusesControllerEpoch if last.0 > 0 => epoch = last);
    let now = cx.wall_time().as_millis();
    // Releases that can migrate write the format of KIP-866.
    let json = if has_broker_key(MIGRATION_ENABLE, controller.config.release) {
        kraft_controller_json(controller.config.id, now, LeaderEpoch::UNKNOWN)
    } else {
        controller_json(controller.config.id, now)
    };
    let register = Request::Multi(vec![
        create_ephemeral(CONTROLLER, Some(json)),
        set_data(CONTROLLER_EPOCH, epoch.to_string().into(), epoch_zk_version),
    ]);
    controller.event.request(vec![register], move |controller, replies, cx| {
        match write_result(&replies[0]) {
            Ok(version) => on_elected(controller, epoch, version, cx),
            // The transaction may have succeeded even though its reply was lost in a disconnect.
            Err(error_code::NODE_EXISTS | error_code::BAD_VERSION) => {
                let requests = vec![get_data(CONTROLLER, true), get_data(CONTROLLER_EPOCH, false)];
                controller.event.request(requests, move |controller, replies, cx| {
                    if let Some((found, version)) = controller_epoch(&replies[1])
                        && found == epoch
                        && controller_id(&replies[0]) == Some(controller.config.id)
                    {
                        on_elected(controller, epoch, version, cx);
                    }
                });
            }
            Err(_) => {}
        }
    });
}

fn controller_id(reply: &ZkResult) -> Option<BrokerId> {
    controller_from_json(data_and_stat(reply)?.0)
}

fn controller_epoch(reply: &ZkResult) -> Option<(ControllerEpoch, i32)> {
    let (data, stat) = data_and_stat(reply)?;
    Some((parse_controller_epoch(data)?, stat.version))
}

/// `onControllerFailover`
///
/// ```text
/// watches, old notifications ─► brokers ─► topics ─► partition states ─► deletions
///   ─► UpdateMetadata ─► replicas online and offline ─► elections ─► reassignments ─► deletions
///   ─► preferred leaders
/// ```
fn on_elected(
    controller: &mut ControllerState,
    epoch: ControllerEpoch,
    epoch_zk_version: i32,
    cx: &mut BrokerContext<'_>,
) {
    if controller.is_active {
        return;
    }
    controller.become_active(epoch, epoch_zk_version, cx);
    let event = &mut controller.event;
    let watches = vec![
        exists(PREFERRED_REPLICA_ELECTION, true),
        get_children2(LOG_DIR_EVENT_NOTIFICATION, true),
        get_children2(ISR_CHANGE_NOTIFICATION, true),
    ];
    event.request(watches, |controller, replies, _| {
        // The notifications are obsolete, because the whole state is read below.
        let parents = [LOG_DIR_EVENT_NOTIFICATION, ISR_CHANGE_NOTIFICATION];
        let obsolete = parents.iter().zip(&replies[1..]).flat_map(|(parent, reply)| {
            children(reply).into_iter().map(move |name| delete(format!("{parent}/{name}")))
        });
        controller.write_all(obsolete);
    });
    event.then(|controller, _| {
        read_brokers(controller, |controller, brokers, _| {
            add_channels(controller, &brokers);
            controller.context.live_brokers = brokers;
        });
    });
    event.then(|controller, _| read_topics(controller, update_leader_and_isr_cache));
    event.then(|controller, _| process_topic_deletion(controller, true));
    event.then(|controller, cx| {
        controller.send_update_metadata(&[], cx);
        let (online, offline) = controller.context.initialize_states();
        move_replicas_online(controller, &online, cx);
        move_replicas_offline(controller, offline);
    });
    event.then(|controller, _| trigger_online_partitions(controller, None));
    event.then(|controller, _| resume_reassignments(controller, |_| true));
    event.then(resume_deletions);
    event.then(|controller, _| process_preferred_replica_election(controller));
    event.then(|controller, cx| {
        if controller.config.auto_leader_rebalance {
            controller.rebalance_at = Some(cx.now() + FIRST_REBALANCE);
        }
    });
}
