//! Tests connections: ordering, backpressure, closing, name resolution and listeners.

use machine::{CloseReason, Conn, Input, ListenError, Peer};

use crate::harness::{Cx, Node, Test};

/// Returns `len` bytes of a test pattern, starting at offset `at`.
fn pattern(at: usize, len: usize) -> Vec<u8> {
    (at..at + len).map(|at| (at % 251) as u8).collect()
}

fn listen(cx: &mut Cx<'_>, me: &Node) {
    match cx.listen("main", "0.0.0.0:1000") {
        Ok(()) => me.log("listens"),
        Err(error) => me.log(format!("{error:?}")),
    }
}

/// Starts `b`, which logs how much of the pattern it has received, and how the connection ended.
fn start_counter(test: &mut Test) {
    let mut count = 0;
    let mut in_order = true;
    test.start("b", move |input, cx, me| match input {
        Input::Booted => listen(cx, me),
        Input::Received { bytes, .. } => {
            in_order &= pattern(count, bytes.len()) == bytes;
            count += bytes.len();
        }
        Input::Closed { reason, .. } => me.log(format!("{count} bytes, {in_order}, {reason:?}")),
        _ => {}
    });
    test.wait("b", "listens");
}

/// Starts `b` as an echo server.
fn start_echo(test: &mut Test) {
    test.start("b", |input, cx, me| match input {
        Input::Booted => listen(cx, me),
        Input::Received { conn, bytes } => cx.send(conn, bytes),
        Input::Closed { reason, .. } => me.log(format!("closed {reason:?}")),
        _ => {}
    });
    test.wait("b", "listens");
}

pub fn bytes_arrive_in_order(test: &mut Test) {
    start_counter(test);
    test.start_client("a", |input, cx, _| match input {
        Input::Opened { conn, .. } => {
            let mut at = 0;
            for len in 1..=300 {
                cx.send(conn, pattern(at, len));
                at += len;
            }
            cx.close(conn);
        }
        other => panic!("no input follows for a closed connection: {other:?}"),
    });
    test.wait("b", "45150 bytes, true, EndOfStream");
}

pub fn a_full_connection_drains(test: &mut Test) {
    const TOTAL: usize = 8 * 1024 * 1024;
    const LEN: usize = 100_000;
    start_counter(test);
    let mut sent = 0;
    let mut waited = false;
    test.start_client("a", move |input, cx, me| {
        let conn = match input {
            Input::Opened { conn, .. } => conn,
            Input::Drained { conn } => {
                assert!(!cx.is_full(conn), "a drained connection has room");
                waited = true;
                conn
            }
            other => panic!("unexpected: {other:?}"),
        };
        while sent < TOTAL && !cx.is_full(conn) {
            let len = LEN.min(TOTAL - sent);
            cx.send(conn, pattern(sent, len));
            sent += len;
        }
        assert!(cx.queued_bytes(conn) <= Cx::SEND_BUFFER_LIMIT + LEN);
        if sent == TOTAL {
            cx.close(conn);
            me.log(format!("waited: {waited}"));
        }
    });
    test.wait("b", "8388608 bytes, true, EndOfStream");
    test.wait("a", "waited: true");
}

pub fn close_sends_everything(test: &mut Test) {
    start_counter(test);
    test.start_client("a", |input, cx, me| match input {
        Input::Opened { conn, .. } => {
            cx.send(conn, pattern(0, 3_000_000));
            cx.close(conn);
            cx.send(conn, vec![1]);
            me.log(format!("queued {}", cx.queued_bytes(conn)));
        }
        other => panic!("no input follows for a closed connection: {other:?}"),
    });
    test.wait("b", "3000000 bytes, true, EndOfStream");
    test.wait("a", "queued 0");
}

pub fn abort_resets_the_peer(test: &mut Test) {
    start_echo(test);
    test.start_client("a", |input, cx, _| match input {
        Input::Opened { conn, .. } => cx.send(conn, "hello"),
        Input::Received { conn, .. } => {
            cx.abort(conn);
            cx.send(conn, "dropped");
        }
        other => panic!("no input follows for an aborted connection: {other:?}"),
    });
    test.wait("b", "closed Reset");
    assert_eq!(test.lines("b"), ["listens", "closed Reset"]);
}

pub fn connecting_can_fail(test: &mut Test) {
    start_echo(test);
    let mut addresses = vec!["a:1000", "nobody.invalid:1000", "b:1001"];
    test.start("a", move |input, cx, me| {
        if let Input::Closed { reason, .. } = input {
            me.log(format!("{reason:?}"));
        }
        match addresses.pop() {
            Some(address) => _ = cx.connect(address),
            None => me.log("done"),
        }
    });
    test.wait("a", "done");
    assert_eq!(test.lines("a"), ["Refused", "UnknownHost", "Refused", "done"]);
}

pub fn connecting_can_be_retried(test: &mut Test) {
    test.start("b", |input, cx, me| match input {
        Input::Booted => me.wake_in(60, cx),
        Input::Woke => listen(cx, me),
        _ => {}
    });
    let mut refused = 0;
    test.start_client("a", move |input, cx, me| match input {
        Input::Woke => _ = cx.connect("b:1000"),
        Input::Closed { reason: CloseReason::Refused, .. } => {
            refused += 1;
            me.wake_in(20, cx);
        }
        Input::Opened { .. } if refused > 0 => me.log("open"),
        other => panic!("unexpected: {other:?}"),
    });
    test.wait("a", "open");
}

/// A closed listener refuses connections, keeps those it has accepted, and can be opened again.
pub fn listeners_have_names(test: &mut Test) {
    test.start("b", |input, cx, me| match input {
        Input::Booted => {
            // Open this listener first, because the client starts as soon as `listen` logs its
            // line.
            cx.listen("other", "b:1001").expect("a free port");
            listen(cx, me);
        }
        Input::Opened { peer: Peer::Accepted { listener, from }, .. } => {
            assert!(!from.is_empty() && !from.ends_with(":1000"), "a host address: {from}");
            me.log(format!("accepts {listener}"));
        }
        Input::Received { conn, bytes } => {
            match &bytes[..] {
                b"close" => cx.close_listener("main"),
                _ => listen(cx, me),
            }
            cx.send(conn, "done");
        }
        other => assert!(matches!(other, Input::Closed { .. }), "unexpected: {other:?}"),
    });
    test.wait("b", "listens");
    let mut step = 0;
    let mut other = None;
    test.start_client("a", move |input, cx, me| {
        step += 1;
        match (step, input) {
            (1, Input::Opened { .. }) => other = Some(cx.connect("b:1001")),
            (2, Input::Opened { conn, .. }) => cx.send(conn, "close"),
            (3 | 5, Input::Received { .. }) => _ = cx.connect("b:1000"),
            (4, Input::Closed { reason: CloseReason::Refused, .. }) => {
                cx.send(other.expect("the connection opened in step 2"), "open");
            }
            (6, Input::Opened { .. }) => me.log("done"),
            (step, input) => panic!("unexpected in step {step}: {input:?}"),
        }
    });
    test.wait("a", "done");
    test.wait_times("b", "accepts main", 2);
    test.wait("b", "accepts other");
}

pub fn listening_can_fail(test: &mut Test) {
    test.start("b", |input, cx, me| {
        if input == Input::Booted {
            assert_eq!(cx.listen("one", "0.0.0.0:1000"), Ok(()));
            assert_eq!(cx.listen("two", "b:1000"), Err(ListenError::AddressInUse));
            assert_eq!(cx.listen("three", "c:1000"), Err(ListenError::AddressNotAvailable));
            assert_eq!(cx.listen("four", "no port"), Err(ListenError::AddressNotAvailable));
            assert_eq!(cx.listen("five", "0.0.0.0:1001"), Ok(()));
            me.log("done");
        }
    });
    test.wait("b", "done");
}

/// Neither machine receives an input about the other's close.
pub fn both_ends_can_close_simultaneously(test: &mut Test) {
    let close = |input, cx: &mut Cx<'_>, me: &mut Node| match input {
        Input::Opened { conn, .. } => {
            cx.send(conn, "goodbye");
            cx.close(conn);
            me.wake_in(50, cx);
        }
        Input::Woke => me.log("done"),
        other => panic!("no input follows for a closed connection: {other:?}"),
    };
    test.start("b", move |input, cx, me| match input {
        Input::Booted => listen(cx, me),
        other => close(other, cx, me),
    });
    test.wait("b", "listens");
    test.start_client("a", close);
    test.wait("a", "done");
    test.wait("b", "done");
}

/// The node's next process can listen on the same port.
pub fn killing_a_process_resets_its_connections(test: &mut Test) {
    start_echo(test);
    test.start_client("a", |input, cx, me| match input {
        Input::Woke => _ = cx.connect("b:1000"),
        Input::Opened { conn, .. } => cx.send(conn, "hello"),
        Input::Received { .. } => me.log("answer"),
        Input::Closed { reason, .. } => {
            me.log(format!("{reason:?}"));
            me.wake_in(20, cx);
        }
        _ => {}
    });
    test.wait("a", "answer");
    test.kill("b");
    test.wait_times("a", "Refused", 2);
    test.restart("b");
    test.wait_times("a", "answer", 2);
    assert_eq!(test.lines("a").iter().filter(|line| *line == "Reset").count(), 1);
}

pub fn localhost_is_the_host_itself(test: &mut Test) {
    start_echo(test);
    test.start("a", |input, cx, me| match input {
        Input::Booted => {
            listen(cx, me);
            cx.connect("localhost:1000");
        }
        Input::Opened { conn, peer: Peer::Connected } => cx.send(conn, "hello"),
        Input::Received { bytes, .. } => me.log(String::from_utf8_lossy(&bytes)),
        _ => {}
    });
    test.wait("a", "hello");
}

pub fn a_closed_connection_drops_what_is_sent(test: &mut Test) {
    test.start("b", |input, cx, me| match input {
        Input::Booted => listen(cx, me),
        Input::Received { conn, .. } => {
            cx.send(conn, "last");
            cx.close(conn);
        }
        _ => {}
    });
    test.wait("b", "listens");
    test.start_client("a", |input, cx, me| match input {
        Input::Opened { conn, .. } => cx.send(conn, "hello"),
        Input::Received { bytes, .. } => me.log(String::from_utf8_lossy(&bytes)),
        Input::Closed { conn, reason } => {
            cx.send(conn, "dropped");
            cx.close(conn);
            cx.abort(conn);
            me.log(format!("{reason:?}, queued {}", cx.queued_bytes(conn)));
        }
        other => panic!("unexpected: {other:?}"),
    });
    test.wait("a", "EndOfStream, queued 0");
    assert_eq!(test.lines("a")[0], "last");
}

/// Bytes sent before the exit are still delivered.
pub fn nothing_happens_after_exit(test: &mut Test) {
    test.start("b", |input, cx, me| match input {
        Input::Booted => listen(cx, me),
        Input::Received { conn, .. } => {
            me.log(format!("process {} exits", me.incarnation));
            me.wake_in(0, cx);
            cx.send(conn, "last words");
            cx.exit(3, "asked to");
        }
        Input::Woke => panic!("the process has ended"),
        _ => {}
    });
    test.wait("b", "listens");
    test.start_client("a", |input, cx, me| match input {
        Input::Woke => _ = cx.connect("b:1000"),
        Input::Opened { conn, .. } => cx.send(conn, "hello"),
        Input::Received { bytes, .. } => me.log(String::from_utf8_lossy(&bytes)),
        Input::Closed { reason, .. } => {
            me.log(format!("{reason:?}"));
            me.wake_in(20, cx);
        }
        _ => {}
    });
    test.wait("a", "Refused");
    assert_eq!(test.lines("a")[..3], ["last words", "EndOfStream", "Refused"]);
    test.restart("b");
    test.wait("b", "process 2 exits");
}

/// A machine that constantly requests wake-ups still receives bytes.
pub fn constant_wake_ups_do_not_starve_other_inputs(test: &mut Test) {
    let mut received = false;
    test.start("b", move |input, cx, me| match input {
        Input::Booted => {
            listen(cx, me);
            me.wake_in(0, cx);
        }
        Input::Woke if received => me.log("done"),
        Input::Woke => me.wake_in(0, cx),
        Input::Received { .. } => received = true,
        _ => {}
    });
    test.wait("b", "listens");
    test.start_client("a", |input, cx, _| {
        if let Input::Opened { conn, .. } = input {
            cx.send(conn, "hello");
        }
    });
    test.wait("b", "done");
}

/// Live only, because the simulated network has no flow control.
#[test]
fn nothing_is_received_while_reading_is_stopped() {
    let mut test = Test::live();
    let mut stopped = None;
    test.start("b", move |input, cx, me| match input {
        Input::Booted => listen(cx, me),
        Input::Opened { conn, .. } if stopped.is_none() => {
            stopped = Some(conn);
            cx.set_reading(conn, false);
            cx.send(conn, vec![0]);
        }
        Input::Received { conn, .. } if Some(conn) == stopped => me.log("received"),
        Input::Closed { conn, .. } if Some(conn) != stopped => {
            me.log("resumes");
            cx.set_reading(stopped.expect("the paused connection was opened first"), true);
        }
        _ => {}
    });
    test.wait("b", "listens");
    // Closing a second connection signals to `b` that the byte was sent well before the close.
    test.start_client("a", |input, cx, _| match input {
        Input::Received { conn, .. } => {
            cx.send(conn, vec![1]);
            cx.connect("b:1000");
        }
        Input::Opened { conn: conn @ Conn(2), .. } => cx.close(conn),
        _ => {}
    });
    test.wait("b", "received");
    assert_eq!(test.lines("b"), ["listens", "resumes", "received"]);
}
