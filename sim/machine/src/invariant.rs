//! Assertions that an injected bug is allowed to violate.

/// Like `assert!`, but disabled on a node with injected bugs. The scenario for an injected bug must
/// show that an invariant catches it, so the node has to keep running.
///
/// ```text
/// invariant!(cx, self.leader().is_none(), "{}: the leader truncates its log", self.id);
/// ```
/// The first argument is the same as for [`defect!`](crate::defect!), and is only evaluated if the
/// condition is false. Use a plain `assert!` where no injected bug can interfere.
///
/// Both kinds of assertion must hold under every fault, regardless of what a peer sends or a file
/// contains. Where the real server halts or returns an error, the simulated server does the same.
#[macro_export]
macro_rules! invariant {
    ($source:expr, $condition:expr, $($message:tt)+) => {
        assert!($condition || $source.has_defects(), $($message)+)
    };
}
