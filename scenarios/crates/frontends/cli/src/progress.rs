//! Shows the progress of long-running work on stderr: as a bar on a terminal, and as periodic log
//! lines otherwise.

use std::thread;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::terminal;

/// Commands that finish within this time log no progress.
const FIRST_LINE_AFTER: Duration = Duration::from_secs(5);
const LINE_INTERVAL: Duration = Duration::from_secs(15);

/// Starts a progress bar, or a spinner if `length` is unknown. The message must be self-contained,
/// because log lines show nothing else.
pub fn start(length: Option<u64>, message: &'static str) -> ProgressBar {
    let template = match length {
        Some(_) => "{wide_bar} {msg}, {eta} left",
        None => "{spinner} {msg}, {elapsed}",
    };
    let style = ProgressStyle::with_template(template).expect("the template is a constant");
    let bar = length.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
    let bar = bar.with_style(style).with_message(message).with_finish(ProgressFinish::AndClear);
    if bar.is_hidden() {
        log_periodically(&bar);
    } else {
        bar.enable_steady_tick(Duration::from_millis(200));
    }
    bar
}

/// Prints the message of `bar` until it is finished or dropped.
fn log_periodically(bar: &ProgressBar) {
    let bar = bar.downgrade();
    thread::spawn(move || {
        thread::sleep(FIRST_LINE_AFTER);
        while let Some(bar) = bar.upgrade().filter(|bar| !bar.is_finished()) {
            let seconds = bar.elapsed().as_secs();
            terminal::print_to_stderr(&format!("progress: {} ({seconds} s)\n", bar.message()));
            // A reference held while sleeping would keep a dropped bar alive.
            drop(bar);
            thread::sleep(LINE_INTERVAL);
        }
    });
}
