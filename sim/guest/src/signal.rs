//! The signal of a `stop` step, with the names and signatures of `tokio::signal`.
//!
//! A process that listens for it exits when its `main` returns. Any other process ends at once.

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll};

use crate::process::{Phase, ProcessId};

/// Waits until a `stop` step stops the calling guest.
pub async fn ctrl_c() -> io::Result<()> {
    unix::signal(unix::SignalKind::interrupt())?.recv().await;
    Ok(())
}

/// Like `tokio::signal::unix`.
pub mod unix {
    use super::{Context, Phase, Poll, ProcessId, io, poll_fn};

    /// A signal that a process can listen for.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct SignalKind {
        is_sent_by_stop: bool,
    }

    impl SignalKind {
        /// SIGTERM, which a `stop` step sends.
        pub const fn terminate() -> Self {
            Self { is_sent_by_stop: true }
        }

        /// SIGINT, which a `stop` step sends too.
        pub const fn interrupt() -> Self {
            Self { is_sent_by_stop: true }
        }

        /// SIGHUP, which no step sends.
        pub const fn hangup() -> Self {
            Self { is_sent_by_stop: false }
        }

        /// SIGQUIT, which no step sends.
        pub const fn quit() -> Self {
            Self { is_sent_by_stop: false }
        }
    }

    /// Starts to listen for a signal in the calling guest.
    #[track_caller]
    pub fn signal(kind: SignalKind) -> io::Result<Signal> {
        let process = ProcessId::current();
        let can_arrive = process.with(|process| {
            process.handles_stop |= kind.is_sent_by_stop;
            kind.is_sent_by_stop && process.phase != Phase::Stopping
        });
        Ok(Signal { process, can_arrive })
    }

    /// A listener for a signal.
    #[derive(Debug)]
    pub struct Signal {
        process: ProcessId,
        /// A process is asked to stop only once.
        can_arrive: bool,
    }

    impl Signal {
        /// Waits for the signal. This is cancel safe.
        pub async fn recv(&mut self) -> Option<()> {
            poll_fn(|cx| self.poll_recv(cx)).await
        }

        /// Like [`Self::recv`], for hand-written futures and streams.
        pub fn poll_recv(&mut self, cx: &mut Context<'_>) -> Poll<Option<()>> {
            if !self.can_arrive {
                return Poll::Pending;
            }
            self.process.with(|process| {
                if process.phase != Phase::Stopping {
                    process.stop_waiters.add(cx);
                    return Poll::Pending;
                }
                self.can_arrive = false;
                Poll::Ready(Some(()))
            })
        }
    }
}
