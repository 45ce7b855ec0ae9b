//! Keeps the results of fault-free runs, so that later runs with the same inputs can reuse them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use crate::contract::Expected;
use crate::setup::RunSetup;

/// The baselines of one application on one cluster, keyed by its `keys` setting and input ids.
#[derive(Default)]
pub struct BaselineCache(Mutex<BTreeMap<BaselineKey, Arc<Expected>>>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BaselineKey {
    keys: Option<u64>,
    pub inputs: Vec<u64>,
}

impl BaselineKey {
    pub(super) fn new(setup: &RunSetup, input_ids: &[u64]) -> Self {
        Self { keys: setup.application.input.keys, inputs: Expected::inputs_for(setup, input_ids) }
    }
}

impl BaselineCache {
    pub(super) fn get(&self, key: &BaselineKey) -> Option<Arc<Expected>> {
        self.0.lock().expect("no thread panics while it holds the lock").get(key).cloned()
    }

    pub(super) fn insert(&self, key: BaselineKey, expected: Arc<Expected>) {
        self.0.lock().expect("no thread panics while it holds the lock").insert(key, expected);
    }
}
