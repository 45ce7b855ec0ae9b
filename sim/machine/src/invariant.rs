//! Assertions that an injected defect may break.

/// `assert!`, except in a node with injected defects: the scenario of a defect has to show that a
/// check catches it, which needs the node to go on.
///
/// ```text
/// invariant!(cx, self.leader().is_none(), "{}: the leader truncates its log", self.id);
/// ```
/// The first argument is that of [`defect!`](crate::defect!), and is only asked if the condition is
/// false. Where no defect interferes, a plain `assert!` does.
///
/// Either must hold under every fault, and whatever a peer sends or a file contains. Where the real
/// server halts or answers with an error, so does ours.
#[macro_export]
macro_rules! invariant {
    ($source:expr, $condition:expr, $($message:tt)+) => {
        assert!($condition || $source.has_defects(), $($message)+)
    };
}
