//! Tests clock drift and clock jumps, and their effect on processes.

use bytes::Bytes;
use machine::Duration;
use world::{CALENDAR_START, ClockFault, Fault, NodeId};

use crate::scripted::{Script, TestWorld, client, listener, ms, secs, send, within};

fn sleeper() -> Script {
    Script::default().at(1_000, |_, _| {}).at(2_000, |_, _| {})
}

#[test]
fn a_wall_clock_step_does_not_affect_wake_times() {
    let mut test = TestWorld::new(1, [sleeper]);
    let node = test.nodes[0];
    let change = ClockFault::Step { micros: -3_600_000_000 };
    test.run(ms(1_500)).apply(Fault::Clock { node, change }).run(secs(3));
    let me = test.node(0);
    assert_eq!(me.woke, [secs(1), secs(2)]);
    let walls: Vec<_> = me.walls.iter().map(|wall| wall.as_micros() as i64).collect();
    let start = CALENDAR_START as i64;
    assert_eq!(walls, [start + 1_000_000, start + 2_000_000 - 3_600_000_000]);
}

#[test]
fn a_fast_clock_wakes_early_and_a_slow_one_late() {
    let woken = |ppm| {
        let mut test = TestWorld::new(1, [sleeper]);
        let node = test.nodes[0];
        test.apply(Fault::Clock { node, change: ClockFault::Drift { ppm } });
        let mut woken = Vec::new();
        test.run_seeing(secs(3), |step| woken.push(step.at));
        assert_eq!(test.node(0).woke[0], secs(1), "the wake-up is on time by the node's own clock");
        woken[1]
    };
    assert_eq!(woken(0), secs(1));
    assert_eq!(woken(250_000), ms(800));
    assert_eq!(woken(-200_000), ms(1_250));
}

#[test]
fn a_change_of_drift_moves_the_wake_time() {
    let mut test = TestWorld::new(1, [sleeper]);
    let node = test.nodes[0];
    let mut woken = Vec::new();
    test.run(ms(500));
    assert_eq!(test.world.clock_of(node), ms(500));
    test.apply(Fault::Clock { node, change: ClockFault::Drift { ppm: 1_000_000 } });
    test.run_seeing(secs(3), |step| woken.push(step.at));
    assert_eq!(woken, [ms(750), ms(1_250)]);
    assert_eq!(test.world.clock_of(node), ms(5_500));
}

#[test]
fn the_clock_keeps_running_across_restarts() {
    let mut test = TestWorld::new(1, [Script::default]);
    test.run(secs(1)).kill(0).run(secs(5)).restart(0).run(secs(6));
    assert_eq!(test.world.clock_of(test.nodes[0]), secs(6));
    assert_eq!(test.node(0).incarnation, 2);
}

#[test]
fn a_paused_node_handles_its_inputs_when_it_resumes() {
    fn talker() -> Script {
        client().at(100, |me, cx| send(me, cx, "1")).at(200, |me, cx| send(me, cx, "2"))
    }
    fn waking_listener() -> Script {
        listener().at(150, |_, _| {})
    }
    let mut test = TestWorld::new(1, [talker, waking_listener]);
    let node = test.nodes[1];
    test.run(ms(50)).apply(Fault::Pause { node }).run(ms(300));
    assert!(test.node(1).arrivals.is_empty() && test.node(1).woke.is_empty());
    test.apply(Fault::Resume { node });
    let mut inputs = Vec::new();
    test.run_seeing(ms(400), |step| inputs.push((step.at, format!("{:?}", step.input))));
    let inputs: Vec<_> = inputs.iter().map(|(at, input)| (*at, input.as_str())).collect();
    assert_eq!(
        inputs,
        [
            (ms(300), r#"Received { conn: c1, bytes: b"1" }"#),
            (ms(300), r#"Received { conn: c1, bytes: b"2" }"#),
        ],
        "the timer was also due, but the first input already checked the clock"
    );
}

#[test]
fn service_time_makes_inputs_queue() {
    fn talker() -> Script {
        client().at(100, |me, cx| {
            for _ in 0..3 {
                cx.send(me.conn.expect("connected"), Bytes::from_static(&[7; 1_000]));
            }
        })
    }
    let mut test = TestWorld::new(1, [talker, listener]);
    let node = test.nodes[1];
    let per_input = Duration::from_millis(10);
    test.run(ms(50)).apply(Fault::ServiceTime { node, per_input, per_byte_nanos: 1_500 });
    test.run(ms(200));
    let at: Vec<_> = test.node(1).arrivals.iter().map(|(at, _)| *at).collect();
    let each = Duration::from_micros(11_500);
    assert!(within(at[0], 111, 113), "{at:?}");
    assert_eq!([at[1].duration_since(at[0]), at[2].duration_since(at[1])], [each, each]);
}

#[test]
fn a_stopped_machine_exits_cleanly() {
    let mut test = TestWorld::new(1, [Script::default]);
    let node = test.nodes[0];
    test.run(ms(5)).apply(Fault::Stop { node });
    assert!(test.world.is_up(node));
    test.run(ms(6));
    assert!(!test.world.is_up(node) && test.world.machine(node).is_none());
    assert_eq!(test.world.exit_of(node), Some((0, "asked to")));
    test.restart(0).run(ms(7));
    assert!(test.world.is_up(node) && test.world.exit_of(node).is_none());
}

#[test]
fn a_panic_is_reported_and_kills_only_its_node() {
    fn clumsy() -> Script {
        client().at(100, |_, _| panic!("{} was impossible", "this"))
    }
    let mut test = TestWorld::new(1, [clumsy, listener]);
    let mut panics = Vec::new();
    test.run_seeing(ms(200), |step| panics.extend(step.panicked.iter().map(ToString::to_string)));
    let expected = format!("this was impossible ({}:", file!());
    assert!(matches!(&panics[..], [only] if only.starts_with(&expected)), "{panics:?}");
    assert!(!test.world.is_up(test.nodes[0]) && test.world.is_up(test.nodes[1]));
    assert_eq!(test.node(1).closed.len(), 1, "its streams are reset");
}

#[test]
fn a_new_process_receives_no_input_meant_for_the_old_one() {
    fn worker() -> Script {
        Script::default()
            .at(100, |_, cx| {
                cx.disk().append("/f", b"x").expect("the disk is healthy");
                cx.disk().sync("/f");
            })
            .at(500, |_, _| {})
    }
    let mut test = TestWorld::new(1, [worker]);
    test.run(ms(100)).kill(0).restart(0).run(secs(2));
    let me = test.node(0);
    assert!(me.synced.is_empty() && me.woke.is_empty());
    let node = test.nodes[0];
    assert_eq!(test.world.durable_len(node, "/f"), Some(1), "the kernel finished the sync");
}

#[test]
fn a_node_can_be_woken_externally() {
    let mut test = TestWorld::new(1, [Script::default]);
    test.run(ms(5)).world.wake(NodeId(0));
    test.run(ms(6));
    assert_eq!(test.node(0).woke, [ms(5)]);
}

#[test]
#[should_panic(expected = "an input is due before")]
fn no_input_can_be_skipped() {
    let mut test = TestWorld::new(1, [sleeper]);
    test.world.advance_to(secs(5));
}
