//! Connections, files, clocks and randomness behave the same in every environment: each case runs
//! in the simulated world, and in real time on real sockets and files. Also tests
//! [`live::LiveCluster`].

mod cluster;
mod connections;
mod files;
mod harness;

/// One test per case and environment.
macro_rules! in_both_environments {
    ($($file:ident :: $case:ident),* $(,)?) => {
        mod simulated {
            $(#[test] fn $case() { crate::$file::$case(&mut crate::harness::Test::simulated()); })*
        }
        mod live {
            $(#[test] fn $case() { crate::$file::$case(&mut crate::harness::Test::live()); })*
        }
    };
}

in_both_environments! {
    connections::bytes_arrive_in_order,
    connections::a_full_connection_drains,
    connections::close_sends_everything,
    connections::abort_resets_the_peer,
    connections::connecting_can_fail,
    connections::connecting_can_be_retried,
    connections::listeners_have_names,
    connections::listening_can_fail,
    connections::both_ends_can_close_simultaneously,
    connections::killing_a_process_resets_its_connections,
    connections::localhost_is_the_host_itself,
    connections::a_closed_connection_drops_what_is_sent,
    connections::nothing_happens_after_exit,
    connections::constant_wake_ups_do_not_starve_other_inputs,
    files::files_keep_their_content,
    files::files_can_be_renamed_and_removed,
    files::every_sync_completes,
    files::a_sync_survives_a_rename,
    files::files_survive_a_restart,
    files::randomness_is_the_same_everywhere,
    files::wake_ups_are_never_early,
}
