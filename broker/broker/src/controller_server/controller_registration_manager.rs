//! Registers this controller with the active controller, which may be itself. Retries until the
//! metadata contains this incarnation (`ControllerRegistrationManager`, KIP-919).

use kafka_wire::id::{BrokerId, Uuid};
use kafka_wire::messages::controller_registration_request::{
    ControllerRegistrationRequest, Feature, Listener,
};
use kafka_wire::{Response, error};
use kraft::controller::supported_features;
use kraft::metadata::MetadataImage;
use kraft::raft::KafkaRaftClient;
use machine::{Conn, Duration, Input, Instant};

use crate::channel_manager::ChannelManager;
use crate::config::KafkaConfig;
use crate::event::BrokerContext;

const RETRY_BACKOFF: Duration = Duration::from_millis(100);

pub struct ControllerRegistrationManager {
    /// The registration request, or `None` once this controller is registered.
    request: Option<ControllerRegistrationRequest>,
    channel: ChannelManager,
    /// The controller to which the request was sent. Reset to `None` if the request is rejected.
    sent_to: Option<BrokerId>,
    not_before: Instant,
}

impl ControllerRegistrationManager {
    pub fn new(config: &KafkaConfig, cx: &mut BrokerContext<'_>) -> Self {
        let listeners = config.advertised_controller_listeners.iter().map(|endpoint| {
            Listener::default()
                .with_name(endpoint.name.clone().into())
                .with_host(endpoint.host.clone().into())
                .with_port(endpoint.port)
        });
        let features = supported_features(config.release).into_iter().map(|feature| {
            Feature::default()
                .with_name(feature.name.into())
                .with_min_supported_version(feature.min_supported_version)
                .with_max_supported_version(feature.max_supported_version)
        });
        let request = ControllerRegistrationRequest::default()
            .with_controller_id(config.id.0)
            .with_zk_migration_ready(config.migration.is_some())
            .with_incarnation_id(Uuid::random(cx.rng("controller incarnation")))
            .with_listeners(listeners.collect())
            .with_features(features.collect());
        let channel = ChannelManager::for_controller_registration(config);
        Self { request: Some(request), channel, sent_to: None, not_before: Instant::ZERO }
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.channel.owns(conn)
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.channel.wake_at()
    }

    pub fn close(mut self, cx: &mut BrokerContext<'_>) {
        self.channel.close_all(cx);
    }

    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let mut responses = Vec::new();
        self.channel.handle(input, cx, &mut responses);
        if let Some((_, _, Response::ControllerRegistration(response))) = responses.pop()
            && response.error_code != error::NONE
        {
            self.sent_to = None;
            self.not_before = cx.now() + RETRY_BACKOFF;
        }
    }

    /// Called whenever the metadata or the leader may have changed.
    pub fn poll(
        &mut self,
        image: &MetadataImage,
        raft: &KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some(request) = &self.request else { return };
        let registered = image.controllers.get(&BrokerId(request.controller_id));
        if registered
            .is_some_and(|registration| registration.incarnation_id == request.incarnation_id)
        {
            self.request = None;
            self.channel.close_all(cx);
        } else if let Some((leader, address)) =
            raft.leader_and_epoch().leader.zip(raft.leader_address())
            && self.sent_to != Some(leader)
            && !image.features.is_empty()
            && cx.now() >= self.not_before
        {
            self.sent_to = Some(leader);
            self.channel.close_all(cx);
            self.channel.add_broker(leader, address.to_owned());
            self.channel.send_request(leader, request.clone().into(), cx);
        }
    }
}
