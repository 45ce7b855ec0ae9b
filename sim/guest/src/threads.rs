//! Starts the further threads of a run.

use std::thread::JoinHandle;

/// That of the run's own thread, so that a guest has the same after a restart.
pub(crate) const STACK_SIZE: usize = 16 << 20;

/// Starts a thread with the name of this one, which in a test is the name of the test.
pub(crate) fn spawn(main: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
    let name = std::thread::current().name().unwrap_or("main").to_owned();
    let builder = std::thread::Builder::new().name(name).stack_size(STACK_SIZE);
    builder.spawn(main).expect("the system can start a thread")
}
