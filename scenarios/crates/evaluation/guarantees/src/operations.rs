//! Write operations, the intervals in which they may have taken effect, and the values that a read
//! can therefore return. These are the semantics of a regular register.

use machine::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationId(u32);

/// An admin command, an offset commit or a transaction.
#[derive(Debug)]
struct WriteOperation {
    requested_at: Instant,
    /// `false` for a transaction whose producer has not requested a commit.
    is_requested: bool,
    /// When the client received a successful response.
    succeeded_at: Instant,
    /// The time after which the operation can no longer take effect.
    over_at: Instant,
}

#[derive(Debug, Default)]
pub struct Operations(Vec<WriteOperation>);

impl Operations {
    pub fn request(&mut self, now: Instant) -> OperationId {
        let id = self.prepare(now);
        self.set_requested(id, true);
        id
    }

    /// Starts an operation that cannot take effect until the client sends its request.
    pub fn prepare(&mut self, now: Instant) -> OperationId {
        self.0.push(WriteOperation {
            requested_at: now,
            is_requested: false,
            succeeded_at: Instant::NEVER,
            over_at: Instant::NEVER,
        });
        OperationId(self.0.len() as u32 - 1)
    }

    pub fn set_requested(&mut self, id: OperationId, is_requested: bool) {
        self.get_mut(id).is_requested = is_requested;
    }

    pub fn succeeded(&mut self, id: OperationId, now: Instant) {
        let operation = self.get_mut(id);
        operation.succeeded_at = now;
        operation.over_at = now;
    }

    /// Records that a duplicate of the request may still be in flight.
    pub fn may_repeat(&mut self, id: OperationId) {
        self.get_mut(id).over_at = Instant::NEVER;
    }

    pub fn requested_at(&self, id: OperationId) -> Instant {
        self.get(id).requested_at
    }

    /// Whether two distinct operations may have run concurrently.
    pub fn overlap(&self, first_id: OperationId, second_id: OperationId) -> bool {
        let first = self.get(first_id);
        let second = self.get(second_id);
        first_id != second_id
            && first.requested_at <= second.over_at
            && second.requested_at <= first.over_at
    }

    /// Describes a read that started at `started_at` and ends now.
    pub fn read_at(&self, started_at: Instant) -> ReadView<'_> {
        ReadView { operations: self, started_at }
    }

    fn get(&self, id: OperationId) -> &WriteOperation {
        &self.0[id.0 as usize]
    }

    fn get_mut(&mut self, id: OperationId) -> &mut WriteOperation {
        &mut self.0[id.0 as usize]
    }
}

#[derive(Clone, Copy)]
pub struct ReadView<'a> {
    pub operations: &'a Operations,
    pub started_at: Instant,
}

impl ReadView<'_> {
    pub fn may_see(&self, id: OperationId) -> bool {
        self.operations.get(id).is_requested
    }

    pub fn must_see(&self, id: OperationId) -> bool {
        self.operations.get(id).succeeded_at < self.started_at
    }

    pub fn has_succeeded(&self, id: OperationId) -> bool {
        self.operations.get(id).succeeded_at != Instant::NEVER
    }
}

/// All values that were written to one piece of state, in request order.
#[derive(Debug)]
pub struct Register<T>(Vec<(OperationId, T)>);

impl<T> Default for Register<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Register<T> {
    pub fn write(&mut self, operation: OperationId, value: T) {
        self.0.push((operation, value));
    }

    pub fn writes(&self) -> impl DoubleEndedIterator<Item = (OperationId, &T)> + Clone {
        self.0.iter().map(|(operation, value)| (*operation, value))
    }

    pub fn values(&self) -> impl Iterator<Item = &T> + Clone {
        self.0.iter().map(|(_, value)| value)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a read may return the initial state, because no write is certain to have happened.
    pub fn may_be_unwritten(&self, read: ReadView<'_>) -> bool {
        !self.writes().any(|(operation, _)| read.must_see(operation))
    }

    /// The written values that a read may return, which excludes those that were definitely
    /// overwritten.
    pub fn possible(&self, read: ReadView<'_>) -> Vec<&T> {
        let certain = self.writes().filter(|(operation, _)| read.must_see(*operation));
        let latest = certain.map(|(operation, _)| read.operations.requested_at(operation)).max();
        // A write was overwritten if it was over before the latest certain write was requested.
        self.writes()
            .filter(|(operation, _)| read.may_see(*operation))
            .filter(|(operation, _)| Some(read.operations.get(*operation).over_at) >= latest)
            .map(|(_, value)| value)
            .collect()
    }
}
