//! Moves the state of a run between its threads. Only the thread that has it may continue, so they
//! take turns in an order that the seed determines.

use std::sync::mpsc::{self, Receiver, Sender};

use crate::state::RunState;

/// One end of a connection between two threads, over which the run's state moves with each message.
pub(crate) struct Handover<Out, In> {
    sender: Sender<(Box<RunState>, Out)>,
    receiver: Receiver<(Box<RunState>, In)>,
}

impl<Out, In> Handover<Out, In> {
    pub fn pair() -> (Self, Handover<In, Out>) {
        let (there, back) = (mpsc::channel(), mpsc::channel());
        (Self { sender: there.0, receiver: back.1 }, Handover { sender: back.0, receiver: there.1 })
    }

    /// Ends this thread's turn.
    pub fn give(&self, message: Out) {
        assert!(self.sender.send((RunState::leave(), message)).is_ok(), "the other thread waits");
    }

    /// Waits for this thread's turn. Returns `None` if the other end was dropped.
    pub fn take(&self) -> Option<In> {
        let (state, message) = self.receiver.recv().ok()?;
        state.enter();
        Some(message)
    }

    /// Gives the other thread a turn, and returns its result.
    pub fn call(&self, message: Out) -> In {
        self.give(message);
        self.take().expect("the other thread ends its turn")
    }
}
