//! The same seed gives the same run, on every thread and in every build.

use world::{Fault, Trace};

use crate::scripted::{Script, TestWorld, client, echo, ms, send};

fn talker() -> Script {
    client().at(5, |me, cx| send(me, cx, "ping")).at(50, |me, cx| send(me, cx, "again"))
}

fn fingerprint(seed: u64) -> u64 {
    let mut test = TestWorld::new(seed, [talker, echo]);
    test.run(ms(20)).cut(0, 1).run(ms(60)).heal(0, 1).run(ms(1_000));
    test.world.fingerprint()
}

/// Update the expected fingerprint only when the world's behaviour is changed on purpose.
#[test]
fn the_fingerprint_depends_only_on_the_seed() {
    const SEVEN: u64 = 0x67b2_c771_1802_9bd4;
    assert_eq!(fingerprint(7), SEVEN);
    let other = std::thread::spawn(|| fingerprint(7));
    assert_eq!(other.join().expect("no panic"), SEVEN);
    assert_ne!(fingerprint(8), SEVEN);
}

#[test]
fn every_fault_is_included_in_the_fingerprint() {
    let mut quiet = TestWorld::new(1, [talker, echo]);
    let mut healed = TestWorld::new(1, [talker, echo]);
    healed.apply(Fault::HealAll);
    assert_ne!(quiet.run(ms(100)).world.fingerprint(), healed.run(ms(100)).world.fingerprint());
}

#[test]
fn a_trace_has_a_line_for_each_step_and_fault() {
    let mut test = TestWorld::new(1, [talker, echo]);
    let mut trace = Trace::new(Vec::new(), 1).expect("writing to memory cannot fail");
    test.run_seeing(ms(20), |step| {
        let node = ["a", "b"][step.node.0 as usize];
        trace.step(node, step).expect("writing to memory cannot fail");
    });
    trace
        .fault(ms(20), &Fault::Kill { node: test.nodes[1] })
        .expect("writing to memory cannot fail");
    let text = String::from_utf8(trace.into_inner().expect("writing to memory cannot fail"))
        .expect("text");
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 10);
    assert_eq!(lines[0], r#"{"format":"rehearsal-trace","seed":1,"version":1}"#);
    assert_eq!(
        lines[7],
        r#"{"at":5588,"cause":6,"events":[],"id":7,"incarnation":1,"input":{"bytes":[4,"70696e67"],"conn":1,"kind":"received"},"node":"b","outputs":[{"bytes":[4,"70696e67"],"conn":1,"kind":"sent"}]}"#
    );
    assert_eq!(lines[9], r#"{"at":20000,"fault":{"do":"kill","node":1}}"#);
}
