//! Tests that every phase of a search can be cancelled, and that a request storm ends a run.

use explore::search::Cancellation;

use super::*;

fn search_for(seconds: u64, application: Application) -> Search {
    let time_limit = std::time::Duration::from_secs(seconds);
    search_with(application, &SearchOptions { time_limit, ..SearchOptions::default() })
}

#[track_caller]
fn assert_cancelled(found: &Search, text: &str) {
    assert_eq!(found.verdict, Verdict::Inconclusive, "{}", found.headline);
    assert!(found.headline.contains(text), "{}", found.headline);
    assert!(found.notes.is_empty(), "{:?}", found.notes);
}

#[test]
fn the_time_limit_applies_to_the_first_run() {
    assert_cancelled(&search_for(0, toy("")), "the time limit expired during startup");
}

#[test]
#[ignore = "full suite"]
fn the_time_limit_ends_programs_that_never_finish() {
    for application in [
        toy("").command(["sh", "-c", "while :; do :; done"]),
        toy("").reset("sleep 9999"),
        toy("").reset("sleep 9999").clock(Clock::Real),
    ] {
        assert_cancelled(&search_for(1, application), "the time limit expired");
    }
}

#[test]
#[ignore = "full suite"]
fn an_interrupted_baseline_is_inconclusive() {
    // The `reset` command waits for this server. Its second call belongs to the first baseline run.
    let server = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let port = server.local_addr().expect("the server is bound").port();
    let options = SearchOptions::default();
    let cancellation = options.cancellation.clone();
    std::thread::spawn(move || {
        drop(server.accept());
        let _second = server.accept();
        cancellation.request();
    });
    let reset = format!("bash -c 'cat < /dev/tcp/127.0.0.1/{port}'");
    let found = search_with(toy("").reset(reset.as_str()), &options);
    assert_cancelled(&found, "interrupted during a fault-free baseline run");
}

#[test]
#[ignore = "full suite"]
fn interrupted_points_are_not_tried() {
    let cancellation = Cancellation::default();
    let options = SearchOptions {
        cancellation: cancellation.clone(),
        on_progress: &|_, _| cancellation.request(),
        ..SearchOptions::default()
    };
    let found = search_with(toy(""), &options);
    assert_cancelled(&found, "not tested");
    assert!(found.points.iter().all(|point| point.outcome == PointOutcome::NotTried));
}

#[test]
#[ignore = "full suite"]
fn a_request_storm_fails_even_if_only_a_baseline_has_it() {
    let storm = run(&scenario(toy("storms-when-idle")));
    assert_reports(&storm, Verdict::Fail, "toy sent 10,000 FindCoordinator requests");
    assert_eq!(storm.violations[0].invariant, "request-storm");

    // After a crash, the process resumes from a committed offset, and does not loop.
    let storm = run(&scenario(toy("storms-when-idle")).step(rejected_produce(5)));
    assert_reports(&storm, Verdict::Fail, "in a fault-free baseline run, toy sent 10,000");
}
