//! Tracks when a node's [`JvmFault`]s are switched on, and whether they have had an effect.

use machine::JvmFault;

/// Outlives the node's processes.
#[derive(Default)]
pub(crate) struct JvmFaults(Vec<Period>);

struct Period {
    fault: JvmFault,
    from_us: u64,
    has_ended: bool,
    was_injected: bool,
}

impl JvmFaults {
    pub(crate) fn is_on(&self, fault: JvmFault) -> bool {
        self.0.iter().any(|period| period.fault == fault && !period.has_ended)
    }

    pub(crate) fn switch(&mut self, fault: JvmFault, is_on: bool, now_us: u64) {
        if let Some(period) = self.current(fault) {
            period.has_ended = !is_on;
        } else if is_on {
            self.0.push(Period { fault, from_us: now_us, has_ended: false, was_injected: false });
        }
    }

    pub(crate) fn note_injection(&mut self, fault: JvmFault) {
        if let Some(period) = self.current(fault) {
            period.was_injected = true;
        }
    }

    pub(crate) fn was_injected(&self, fault: JvmFault, from_us: u64) -> bool {
        let mut periods = self.0.iter().filter(|period| period.was_injected);
        periods.any(|period| period.fault == fault && period.from_us == from_us)
    }

    fn current(&mut self, fault: JvmFault) -> Option<&mut Period> {
        self.0.iter_mut().find(|period| period.fault == fault && !period.has_ended)
    }
}
