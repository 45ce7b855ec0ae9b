//! A process that uses the cache must behave like one that does not.

use std::rc::Rc;
use std::sync::Arc;

use machine::{Instant, WallTime};

use super::harness::{Harness, compile, launch, sandbox};
use crate::Clock::Simulated;
use crate::{CachedProcess, ProcessCache, ProcessInput, Socket};

#[test]
fn the_cache_does_not_change_any_effect() {
    let directory = sandbox();
    let program = compile(&directory, &[]);
    let marker = format!("{program}.marker");
    let effects = |input: &str, has_marker: bool, cache| {
        let sandbox = Rc::new(sandbox());
        if has_marker {
            let mut earlier = Harness::script(&sandbox, Simulated, &format!(": > {marker}"));
            assert_eq!(earlier.finish(), Ok(0));
        }
        let launch = launch(Simulated, 1, &[&program, "stateful", &marker]);
        let wall = WallTime::from_micros(0);
        let process = CachedProcess::spawn(launch, sandbox, cache, Instant::ZERO, wall);
        let mut process = process.expect("the program is executable");
        let mut effects = process.run(Instant::ZERO, wall);
        for (now, byte) in (1..).zip(input.bytes()) {
            process.push(ProcessInput::Send(Socket(1), vec![byte].into()));
            effects.extend(process.run(Instant::from_micros(now), wall));
        }
        assert_eq!(effects.len(), 2 + input.len(), "{effects:?}");
        effects
    };
    let cache = Arc::new(ProcessCache::new().expect("a temporary directory can be created"));
    for has_marker in [false, true] {
        for input in ["abcd", "abxy", "abzz", "abzq", "abzr", "abcd", "q", "r"] {
            let cached = effects(input, has_marker, Some(cache.clone()));
            assert_eq!(cached, effects(input, has_marker, None), "{input}");
        }
    }
    assert_eq!(cache.restores(), 4);
}
