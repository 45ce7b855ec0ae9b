//! Whether a ZooKeeper-mode broker accepted a controller's request, according to its response.

use broker::event::{BrokerEvent, ControlRejection};
use kafka_wire::id::{BrokerEpoch, ControllerEpoch};
use kafka_wire::{Request, Response, error};

use crate::observe::wire::KafkaMessage;

/// `registered` is the broker's own epoch. Returns `None` for other requests and other errors.
pub fn event_of(message: &KafkaMessage, registered: BrokerEpoch) -> Option<BrokerEvent> {
    let (controller, epoch, broker_epoch, error) = match (message.request()?, message.response()?) {
        (Request::LeaderAndIsr(sent), Response::LeaderAndIsr(response)) => {
            (sent.controller_id, sent.controller_epoch, sent.broker_epoch, response.error_code)
        }
        (Request::StopReplica(sent), Response::StopReplica(response)) => {
            (sent.controller_id, sent.controller_epoch, sent.broker_epoch, response.error_code)
        }
        (Request::UpdateMetadata(sent), Response::UpdateMetadata(response)) => {
            (sent.controller_id, sent.controller_epoch, sent.broker_epoch, response.error_code)
        }
        _ => return None,
    };

    let api = message.api()?.name();
    let controller_epoch = ControllerEpoch(epoch);
    let broker_epoch = BrokerEpoch(broker_epoch);
    let reason = match error {
        error::NONE => {
            return Some(BrokerEvent::ControlRequestApplied {
                controller,
                controller_epoch,
                broker_epoch,
                api,
            });
        }
        error::STALE_CONTROLLER_EPOCH => ControlRejection::StaleControllerEpoch,
        error::STALE_BROKER_EPOCH => ControlRejection::StaleBrokerEpoch,
        _ if broker_epoch > registered => ControlRejection::NewerBrokerEpoch,
        _ => return None,
    };
    Some(BrokerEvent::ControlRequestRejected { controller, controller_epoch, reason, api })
}
