//! Lets a command finish with a partial report after SIGINT (Ctrl-C) or SIGTERM.

use std::thread;
use std::time::{Duration, Instant};

use crate::diagnostics;
use crate::terminal::Exit;

/// Signals that arrive within this time count as one, because the `timeout` command signals both
/// its child and the process group.
const REPEAT_WINDOW: Duration = Duration::from_millis(500);

/// Makes a signal end the command with an error. This is for analyses, which have no result until
/// all their runs have finished.
pub fn exit_on_stop_request() {
    on_stop_request(|exit| {
        diagnostics::print_message("interrupted before the analysis had a result", None);
        std::process::exit(exit as i32);
    });
}

/// Calls `stop` with the matching exit code on the first signal. A second signal terminates the
/// process immediately. If the handlers cannot be installed, signals keep their default behaviour.
pub fn on_stop_request(stop: impl FnOnce(Exit) + Send + 'static) {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else {
        return;
    };
    // The handlers are installed before this function returns, so that no signal is missed.
    let Ok(mut signals) = runtime.block_on(async { Signals::install() }) else { return };
    thread::spawn(move || {
        stop(runtime.block_on(signals.next()));
        let requested = Instant::now();
        loop {
            let exit = runtime.block_on(signals.next());
            if requested.elapsed() > REPEAT_WINDOW {
                std::process::exit(exit as i32);
            }
        }
    });
}

#[cfg(unix)]
struct Signals([(tokio::signal::unix::Signal, Exit); 2]);

#[cfg(unix)]
impl Signals {
    fn install() -> std::io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};

        Ok(Self([
            (signal(SignalKind::interrupt())?, Exit::Interrupted),
            (signal(SignalKind::terminate())?, Exit::Terminated),
        ]))
    }

    async fn next(&mut self) -> Exit {
        use std::task::Poll;

        std::future::poll_fn(|context| {
            for (signal, exit) in &mut self.0 {
                if signal.poll_recv(context).is_ready() {
                    return Poll::Ready(*exit);
                }
            }
            Poll::Pending
        })
        .await
    }
}

#[cfg(windows)]
struct Signals(tokio::signal::windows::CtrlC);

#[cfg(windows)]
impl Signals {
    fn install() -> std::io::Result<Self> {
        tokio::signal::windows::ctrl_c().map(Self)
    }

    async fn next(&mut self) -> Exit {
        self.0.recv().await;
        Exit::Interrupted
    }
}
