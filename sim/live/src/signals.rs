//! Handles termination signals: SIGTERM and SIGINT, or Ctrl-C on Windows.

use std::io;

use tokio::runtime::Builder;
use tokio::sync::oneshot;

/// Waits for the first signal on a dedicated thread, which exits when the watcher is dropped.
pub(super) struct SignalWatcher {
    _end: oneshot::Sender<()>,
}

impl SignalWatcher {
    /// Calls `on_signal` at the first signal. Once this returns, no signal is missed.
    pub(super) fn start(on_signal: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let signal = {
            let _context = runtime.enter();
            listen()?
        };
        let (end, ended) = oneshot::channel();
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    () = signal => on_signal(),
                    _ = ended => {}
                }
            });
        })?;
        Ok(Self { _end: end })
    }
}

/// Installs the signal handlers immediately. Must be called inside a runtime.
#[cfg(unix)]
fn listen() -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Installs the Ctrl-C handler immediately. Must be called inside a runtime.
#[cfg(windows)]
fn listen() -> io::Result<impl Future<Output = ()>> {
    let mut ctrl_c = tokio::signal::windows::ctrl_c()?;
    Ok(async move {
        ctrl_c.recv().await;
    })
}
