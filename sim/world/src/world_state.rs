//! The state of the world other than its machines. It processes scheduled events until one yields
//! an input for a running node.

use machine::{Input, Instant};

use crate::arena::Arena;
use crate::disk::RecentChunks;
use crate::event_queue::{NodeInput, Queue, QueuedEvent};
use crate::fault::{ConnectionFilter, Fault};
use crate::fingerprint::Fingerprint;
use crate::hardware::Hardware;
use crate::node::{Node, ProcessStart, QueuedInput};
use crate::step::Output;
use crate::tcp::{ProcessExit, Tcp};

pub(crate) struct WorldState {
    pub(crate) seed: u64,
    pub(crate) hardware: Hardware,
    /// The number of inputs handled so far.
    pub(crate) steps: u64,
    pub(crate) queue: Queue,
    pub(crate) tcp: Tcp,
    pub(crate) nodes: Vec<Node>,
    pub(crate) recent_chunks: RecentChunks,
    pub(crate) fingerprint: Fingerprint,
    /// The buffer into which machines write a message, and the arena that holds messages in
    /// transit.
    pub(crate) send_buffer: Vec<u8>,
    pub(crate) messages: Arena,
    /// The outputs of the current step so far.
    pub(crate) outputs: Vec<Output>,
    /// Whether steps record inputs and outputs. If not, they only record exits.
    pub(crate) records_io: bool,
    pub(crate) is_monitored: bool,
}

impl WorldState {
    pub(crate) fn new(seed: u64) -> Self {
        let mut fingerprint = Fingerprint::default();
        fingerprint.number(seed);
        fingerprint.fold();
        Self {
            seed,
            hardware: Hardware::default(),
            steps: 0,
            queue: Queue::default(),
            tcp: Tcp::new(seed),
            nodes: Vec::new(),
            recent_chunks: RecentChunks::default(),
            fingerprint,
            send_buffer: Vec::new(),
            messages: Arena::default(),
            outputs: Vec::new(),
            records_io: true,
            is_monitored: false,
        }
    }

    /// Processes events up to `limit` until one yields an input that its node can handle
    /// immediately.
    #[inline(always)]
    pub(crate) fn next_input(&mut self, limit: u64) -> Option<NodeInput> {
        loop {
            let event = self.queue.pop(limit)?;
            let is_ready = |node: u32| self.nodes[node as usize].is_idle();
            if let QueuedEvent::SegmentArrived { socket, flight } = event
                && let Some(due) = self.tcp.deliver_at_once(socket, flight, is_ready)
            {
                return Some(due);
            }
            if let Some(due) = self.handle_event(event) {
                return Some(due);
            }
        }
    }

    /// Processes an event. Returns the resulting input if its node can handle it immediately.
    fn handle_event(&mut self, event: QueuedEvent) -> Option<NodeInput> {
        let tcp = &mut self.tcp;
        let queue = &mut self.queue;
        let input = match event {
            QueuedEvent::SegmentArrived { socket, flight } => {
                tcp.segment_arrived(socket, flight, queue)
            }
            QueuedEvent::WakeDue { node, token } => {
                let cause = self.nodes[node as usize].wake_due(token, queue);
                cause.map(|cause| NodeInput { node, input: Input::Woke, cause })
            }
            QueuedEvent::ServiceDone { node, token } => return self.serve(node, token),
            QueuedEvent::SyncDone { node, disk, request } => {
                let synced = self.nodes[node as usize].disks.numbered(disk).sync_done(request);
                synced.map(|(input, cause)| NodeInput { node, input, cause })
            }
            QueuedEvent::RetransmissionTimeout { socket, token } => {
                tcp.retransmission_timeout(socket, token, queue)
            }
            QueuedEvent::Syn { socket, generation } => {
                tcp.syn_arrived(socket, generation, queue);
                None
            }
            QueuedEvent::SynAck { socket, generation } => {
                match tcp.syn_ack_arrived(socket, generation, queue.now()) {
                    Ok(opened) => {
                        for NodeInput { node, input, cause } in opened {
                            self.nodes[node as usize].enqueue(input, cause, queue);
                        }
                        tcp.transmit_all(socket, queue);
                        None
                    }
                    Err(refused) => refused,
                }
            }
            QueuedEvent::SynRetry { socket, generation } => {
                tcp.retry_syn(socket, generation, queue)
            }
            QueuedEvent::Reset { socket, generation, cause } => {
                tcp.reset_arrived(socket, generation, cause, self.queue.now())
            }
            QueuedEvent::ConnectFailed { socket, generation, reason } => {
                tcp.connect_failed(socket, generation, reason)
            }
            QueuedEvent::WindowProbe { socket, generation } => {
                tcp.probe_window(socket, generation, queue);
                None
            }
            QueuedEvent::Drained { socket, generation, cause } => {
                tcp.window_opened(socket, generation, cause, queue)
            }
        };
        self.deliver_or_enqueue(input?)
    }

    /// Returns the input if the node is idle; otherwise queues it in the inbox.
    #[inline(always)]
    fn deliver_or_enqueue(&mut self, input: NodeInput) -> Option<NodeInput> {
        let NodeInput { node, input, cause } = input;
        let state = &mut self.nodes[node as usize];
        if state.is_idle() {
            return self.deliver(node, QueuedInput { input, cause, is_forced: false });
        }
        state.enqueue(input, cause, &mut self.queue);
        None
    }

    /// Takes the first input from a node's inbox, if it is still relevant.
    fn serve(&mut self, node: u32, token: u32) -> Option<NodeInput> {
        let queued = self.nodes[node as usize].take_served(token)?;
        let due = self.deliver(node, queued);
        if due.is_none() {
            self.nodes[node as usize].schedule_service(&mut self.queue);
        }
        due
    }

    /// Checks whether an input is still relevant to this process just before it is handled.
    #[inline(always)]
    fn deliver(&mut self, node: u32, queued: QueuedInput) -> Option<NodeInput> {
        let QueuedInput { input, cause, is_forced } = queued;
        match &input {
            Input::Received { conn, bytes } => {
                // The step that is about to start gets the next number.
                let next = self.steps + 1;
                self.tcp.bytes_consumed(node, *conn, bytes.len(), next, &mut self.queue)?;
            }
            Input::Opened { conn, .. } | Input::Drained { conn } => {
                self.tcp.socket_of(node, *conn)?;
            }
            Input::Closed { conn, .. } => self.tcp.close_delivered(node, *conn)?,
            Input::Woke if !is_forced && !self.nodes[node as usize].take_wake(&mut self.queue) => {
                return None;
            }
            _ => {}
        }
        Some(NodeInput { node, input, cause })
    }

    /// Sets the machine's wake-up timer after a step, and schedules its next input.
    #[inline]
    pub(crate) fn step_done(&mut self, node: u32, wake_at: Option<Instant>) {
        let node = &mut self.nodes[node as usize];
        node.set_wake_at(wake_at, &mut self.queue);
        node.schedule_service(&mut self.queue);
    }

    /// Starts a process. The caller creates its machine.
    pub(crate) fn start_process(&mut self, node: u32) -> ProcessStart {
        let node = &mut self.nodes[node as usize];
        let host = &mut self.tcp.network.hosts[node.host as usize];
        host.powered = true;
        host.cache_emptied_at = self.queue.now();
        node.start(&mut self.queue)
    }

    /// Ends a process. The caller drops its machine.
    pub(crate) fn end_process(&mut self, node: u32, exit: ProcessExit) {
        let state = &mut self.nodes[node as usize];
        state.end();
        self.tcp.end_process(node, state.host, exit, &mut self.queue);
    }

    pub(crate) fn power_off(&mut self, host: u32) {
        self.tcp.power_off(host);
        for node in self.nodes.iter_mut().filter(|node| node.host == host) {
            node.disks.all_mut().for_each(|disk| disk.power_loss(self.queue.now()));
        }
    }

    pub(crate) fn fingerprint_fault(&mut self, fault: &Fault) {
        self.fingerprint.tag(98);
        self.fingerprint.number(self.queue.now());
        self.fingerprint.fault(fault);
        self.fingerprint.fold();
    }

    pub(crate) fn would_change(&self, fault: &Fault) -> bool {
        let network = &self.tcp.network;
        match fault {
            Fault::Boot { node } | Fault::Restart { node } => {
                !self.nodes[node.0 as usize].is_running
            }
            Fault::Kill { node } | Fault::Stop { node } => self.nodes[node.0 as usize].is_running,
            Fault::PowerLoss { host } => network.hosts[host.0 as usize].powered,
            Fault::Pause { node }
            | Fault::Resume { node }
            | Fault::Wipe { node }
            | Fault::Disk { node, .. }
            | Fault::DiskAt { node, .. }
            | Fault::WipeAt { node, .. }
            | Fault::Clock { node, .. }
            | Fault::Jvm { node, .. }
            | Fault::ServiceTime { node, .. } => self.nodes[node.0 as usize].would_change(fault),
            Fault::NewAddress { .. } => true,
            of_link => network.would_change(of_link),
        }
    }

    /// Applies a fault that neither starts nor ends a process.
    pub(crate) fn apply_fault(&mut self, fault: &Fault) {
        match fault {
            Fault::Stop { node }
            | Fault::Pause { node }
            | Fault::Resume { node }
            | Fault::Wipe { node }
            | Fault::Disk { node, .. }
            | Fault::DiskAt { node, .. }
            | Fault::WipeAt { node, .. }
            | Fault::Clock { node, .. }
            | Fault::Jvm { node, .. }
            | Fault::ServiceTime { node, .. } => {
                self.nodes[node.0 as usize].apply(fault, &mut self.queue);
            }
            Fault::NewAddress { host, cached_for } => {
                let host = &mut self.tcp.network.hosts[host.0 as usize];
                host.address_since = self.queue.now();
                host.address_known_from = self.queue.now().saturating_add(cached_for.as_micros());
            }
            Fault::Filter { from, to, filter: ConnectionFilter::Idle(_), .. } => {
                self.tcp.network.apply(fault);
                self.tcp.restart_idle_timers(from.0, to.0, self.queue.now());
            }
            Fault::Release { .. } | Fault::Heal { .. } | Fault::HealAll => {
                self.tcp.network.apply(fault);
                self.tcp.deliver_released(&mut self.queue);
            }
            of_link => self.tcp.network.apply(of_link),
        }
    }
}
