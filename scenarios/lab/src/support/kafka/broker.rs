//! A broker's event loop, which calls the student's leader or follower and checks the results.

use std::mem::take;
use std::time::Duration;

use rehearsal::build::millis;
use rehearsal::guest::net::TcpStream;
use rehearsal::guest::rand::{Rng, thread_rng};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{MissedTickBehavior, interval, sleep};
use tracing::info;

use super::cluster::{CLUSTER, Cluster, is_finished};
use super::message::{ErrorCode, FetchRequest, FetchResponse, Message, RECORDS_MAX};
use super::partition::{
    BrokerId, Epoch, MIN_INSYNC_REPLICAS, Offset, Partition, PartitionState, Record,
};
use super::replica::{Follower, Leader};
use super::transport::{CONTROLLER, UnstablePeriod, broker_name, call, reply};
use super::violation::{Commit, CommitKind, Violation};
use crate::support::message::Value;
use crate::support::net::listen;

/// The interval of heartbeats and of `maybe_shrink_isr`.
const TICK: Duration = Duration::from_millis(100);

pub(super) async fn run_broker<L: Leader, F: Follower>(
    id: BrokerId,
    unstable: UnstablePeriod,
) -> Result<(), Violation> {
    let mut requests = listen().await;
    let (events, mut replies) = unbounded_channel();
    let outbox = Outbox { events, unstable };
    let role = CLUSTER.with(|cluster| Role::<L, F>::new(cluster.partition(id), &outbox));
    let mut broker = Broker { id, role, outbox, delayed_produces: Vec::new() };

    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !is_finished() {
        let event = tokio::select! {
            Some((request, stream)) = requests.recv() => Event::Request(request, stream),
            Some(event) = replies.recv() => event,
            _ = ticks.tick() => Event::Tick,
        };
        CLUSTER.with(|cluster| broker.handle(event, cluster))?;
    }
    Ok(())
}

enum Event {
    Request(Message, TcpStream),
    State(PartitionState),
    /// A fetch that was sent in this epoch has ended, with or without a reply.
    FetchEnded(Epoch, Option<Message>),
    Tick,
}

enum Role<L, F> {
    Leader(L),
    Follower(F),
}

impl<L: Leader, F: Follower> Role<L, F> {
    fn new(partition: &mut Partition, outbox: &Outbox) -> Self {
        let &PartitionState { leader, leader_epoch, .. } = partition.state();
        if partition.is_leader() {
            info!("leads in epoch {leader_epoch}");
            return Self::Leader(L::new(partition));
        }
        info!("follows broker-{leader} in epoch {leader_epoch}");
        let follower = F::new(partition);
        outbox.fetch(&follower, partition, Duration::ZERO);
        Self::Follower(follower)
    }
}

/// A produce request whose record is in the log, but not acknowledged yet.
struct DelayedProduce {
    record: Record,
    offset: Offset,
    stream: TcpStream,
}

struct Broker<L, F> {
    id: BrokerId,
    role: Role<L, F>,
    outbox: Outbox,
    delayed_produces: Vec<DelayedProduce>,
}

impl<L: Leader, F: Follower> Broker<L, F> {
    fn handle(&mut self, event: Event, cluster: &mut Cluster) -> Result<(), Violation> {
        let partition = cluster.partition(self.id);
        match event {
            Event::Request(request, stream) => self.handle_request(request, stream, cluster)?,
            Event::State(state) => self.handle_state(state, partition),
            Event::FetchEnded(epoch, reply) => self.handle_fetch_end(epoch, reply, partition)?,
            Event::Tick => self.tick(partition),
        }
        self.complete_produces(cluster)?;
        cluster.check_replica(self.id)
    }

    fn handle_request(
        &mut self,
        request: Message,
        stream: TcpStream,
        cluster: &mut Cluster,
    ) -> Result<(), Violation> {
        let Role::Leader(leader) = &mut self.role else {
            reply(stream, Message::Error(ErrorCode::NotLeaderOrFollower), Duration::ZERO);
            return Ok(());
        };
        let partition = cluster.partition(self.id);
        match request {
            Message::Produce(value) => match append(leader, partition, value)? {
                Ok(offset) => {
                    let record = partition.log()[offset];
                    self.delayed_produces.push(DelayedProduce { record, offset, stream });
                }
                Err(code) => reply(stream, Message::Error(code), Duration::ZERO),
            },
            Message::Consume(offset) => {
                let mut records = leader.read(partition, offset);
                if records != partition.read(offset..offset + records.len()) {
                    return Err(Violation::WrongRead { offset });
                }
                for (offset, &record) in (offset..).zip(&records) {
                    cluster.record_commit(Commit::now(
                        self.id,
                        CommitKind::Consumed,
                        record,
                        offset,
                    ))?;
                }
                records.truncate(RECORDS_MAX);
                reply(stream, Message::Consumed(records), Duration::ZERO);
            }
            Message::Fetch(request) => {
                let response = serve_fetch(leader, partition, request)?;
                reply(stream, response, self.outbox.unstable.random_delay());
            }
            other => unreachable!("no node sends `{other}` to a broker"),
        }
        Ok(())
    }

    fn handle_state(&mut self, state: PartitionState, partition: &mut Partition) {
        let epoch = partition.leader_epoch();
        partition.update_state(state);
        if partition.leader_epoch() == epoch {
            return;
        }
        // These records may or may not survive, so their producers get an error.
        for produce in take(&mut self.delayed_produces) {
            reply(produce.stream, Message::Error(ErrorCode::NotLeaderOrFollower), Duration::ZERO);
        }
        self.role = Role::new(partition, &self.outbox);
    }

    fn handle_fetch_end(
        &mut self,
        sent_in: Epoch,
        reply: Option<Message>,
        partition: &mut Partition,
    ) -> Result<(), Violation> {
        let Role::Follower(follower) = &mut self.role else { return Ok(()) };
        let own = partition.leader_epoch();
        let position =
            |partition: &Partition| (partition.log_end_offset(), partition.high_watermark());
        let before = position(partition);
        if let Some(Message::Fetched(epoch, response)) = reply {
            let end = partition.log_end_offset();
            follower.handle_response(partition, epoch, response.clone());
            if let FetchResponse::Records { records, .. } = response
                && epoch == own
                && partition.log().get(end..) != Some(&records[..])
            {
                return Err(Violation::WrongCopy { offset: end });
            }
            if epoch != own && position(partition) != before {
                return Err(Violation::AppliedStaleResponse { response: epoch, own });
            }
        }
        // A newer epoch has started its own fetches.
        if sent_in == own {
            let is_idle = position(partition) == before;
            let backoff = if is_idle { thread_rng().gen_range(30..90) } else { 0 };
            self.outbox.fetch(follower, partition, millis(backoff));
        }
        Ok(())
    }

    fn tick(&mut self, partition: &mut Partition) {
        self.outbox.call_controller(Message::Heartbeat(self.id), Duration::ZERO);
        if let Role::Leader(leader) = &mut self.role {
            leader.maybe_shrink_isr(partition);
        }
        if let Some(isr) = partition.proposal().cloned() {
            let partition_epoch = partition.state().partition_epoch;
            let request = Message::AlterPartition { partition_epoch, isr };
            self.outbox.call_controller(request, self.outbox.unstable.random_delay());
        }
    }

    fn complete_produces(&mut self, cluster: &mut Cluster) -> Result<(), Violation> {
        let Role::Leader(leader) = &mut self.role else { return Ok(()) };
        let partition = cluster.partition(self.id);
        leader.maybe_advance_high_watermark(partition);
        let is_ready =
            |produce: &mut DelayedProduce| leader.can_acknowledge(partition, produce.offset);
        let ready = Vec::from_iter(self.delayed_produces.extract_if(.., is_ready));
        for DelayedProduce { record, offset, stream } in ready {
            cluster.record_commit(Commit::now(
                self.id,
                CommitKind::Acknowledged,
                record,
                offset,
            ))?;
            reply(stream, Message::Ack(offset), Duration::ZERO);
        }
        Ok(())
    }
}

/// The inner result is the one for the producer.
fn append(
    leader: &mut impl Leader,
    partition: &mut Partition,
    value: Value,
) -> Result<Result<Offset, ErrorCode>, Violation> {
    let end = partition.log_end_offset();
    let result = leader.append(partition, value);
    let isr = partition.isr();
    if partition.log_end_offset() > end && isr.len() < MIN_INSYNC_REPLICAS {
        return Err(Violation::AppendedUnderMinIsr { isr });
    }
    let expected = Record { value, epoch: partition.leader_epoch() };
    match result {
        Ok(offset) if partition.log().get(offset) != Some(&expected) => {
            Err(Violation::WrongAppend { expected, offset })
        }
        result => Ok(result),
    }
}

fn serve_fetch(
    leader: &mut impl Leader,
    partition: &mut Partition,
    request: FetchRequest,
) -> Result<Message, Violation> {
    let mut response = match leader.handle_fetch(partition, request) {
        Ok(response) => response,
        Err(code) => return Ok(Message::Error(code)),
    };
    let own = partition.leader_epoch();
    if request.current_leader_epoch != own {
        return Err(Violation::ServedOtherEpoch { request: request.current_leader_epoch, own });
    }
    if let FetchResponse::Records { records, .. } = &mut response {
        let FetchRequest { replica_id, fetch_offset, last_fetched_epoch, .. } = request;
        if let Some(offset) = fetch_offset.checked_sub(1)
            && partition.log().get(offset).map(|record| record.epoch) != Some(last_fetched_epoch)
        {
            let (follower, epoch) = (replica_id, last_fetched_epoch);
            return Err(Violation::ServedDivergedFollower { follower, offset, epoch });
        }
        records.truncate(RECORDS_MAX);
        leader.maybe_expand_isr(partition, replica_id);
    }
    Ok(Message::Fetched(own, response))
}

/// Sends requests in the background, and turns their replies into events.
struct Outbox {
    events: UnboundedSender<Event>,
    unstable: UnstablePeriod,
}

impl Outbox {
    fn fetch(&self, follower: &impl Follower, partition: &Partition, backoff: Duration) {
        let request = follower.fetch_request(partition);
        // The leader's check relies on the request, and would blame the leader for a wrong one.
        assert!(
            request.replica_id == partition.broker_id()
                && request.current_leader_epoch == partition.leader_epoch()
                && request.fetch_offset == partition.log_end_offset()
                && request.last_fetched_epoch == partition.last_epoch(),
            "wrong fetch. {request:?} must have this broker's id, its leader epoch, its log end \
             offset and the epoch of its last record"
        );
        let request = Message::Fetch(request);
        let &PartitionState { leader, leader_epoch, .. } = partition.state();
        let (events, delay) = (self.events.clone(), backoff + self.unstable.random_delay());
        tokio::spawn(async move {
            sleep(delay).await;
            let reply = call(&broker_name(leader), &request).await;
            events.send(Event::FetchEnded(leader_epoch, reply)).ok();
        });
    }

    fn call_controller(&self, request: Message, delay: Duration) {
        let events = self.events.clone();
        tokio::spawn(async move {
            sleep(delay).await;
            if let Some(Message::State(state)) = call(CONTROLLER, &request).await {
                events.send(Event::State(state)).ok();
            }
        });
    }
}
