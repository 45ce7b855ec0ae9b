//! Servers do not crash without a reason.

use locales::message;

use crate::check::{Check, CheckContext, declare_check};
use crate::detection::{Detection, Subject};

declare_check! {
    /// A ZooKeeper server, controller or broker that has started exits only when it is stopped, or
    /// when its disk fails. A process that refuses to start is covered by `recovery`.
    ///
    /// A service manager restarts the process and hides the crash, but each one is a failover. To
    /// break it: halt a follower whose log is longer than its leader's (KAFKA-3410).
    ///
    /// A node also exits when `metadata.version` is beyond what its release supports, and a
    /// controller when it is to migrate a log that began without the migration.
    ServerCrashes {
        name: "server-crashes",
        rule: "A running server exits only when it is stopped or its disk fails.",
        subscription: Ticks,
        exemptions: [DiskErrors, IncompatibleNode],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct ServerCrashes {
    /// How many of the history's crashes were checked.
    checked: usize,
}

impl Check for ServerCrashes {
    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        for (index, crash) in state.crashes.iter().enumerate().skip(self.checked) {
            let message = message!(
                "crashed",
                "{node} has crashed: {reason}",
                node = crash.name,
                reason = crash.reason
            );
            let disk = Subject::Disk { node: crash.node, at: crash.at };
            cx.report(Detection::new(message).about([disk, Subject::Crash(index)]));
        }
        self.checked = state.crashes.len();
    }

    fn finish(&mut self, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated();
        self.on_tick(cx);
    }
}
