//! Derives the model's events from what Apache's processes send, store and log, so that both
//! engines share the history, the invariants and the report.

mod clients;
mod coordinators;
pub mod dynamic_config;
pub mod jvm;
mod kraft;
pub mod log_line;
pub mod observer;
mod offsets;
mod programs;
mod replicas;
#[cfg(test)]
mod test_node;
mod text;
pub mod wire;
mod zookeeper;

use observer::Observer;

/// The observers of one run, in the order in which they see each activity.
pub fn observers() -> Vec<Box<dyn Observer>> {
    vec![
        Box::<zookeeper::ZooKeeperObserver>::default(),
        Box::<kraft::KRaftObserver>::default(),
        Box::<replicas::ReplicaObserver>::default(),
        Box::<coordinators::CoordinatorObserver>::default(),
        Box::<clients::ClientObserver>::default(),
        Box::<programs::ProgramObserver>::default(),
    ]
}

#[cfg(test)]
mod tests {
    use invariants::ALL_INVARIANTS;

    #[test]
    fn the_reference_lists_exactly_the_invariants_that_no_observer_supports() {
        let all = Vec::from_iter(ALL_INVARIANTS.iter().map(|known| known.description.id));
        let supported =
            Vec::from_iter(super::observers().iter().flat_map(|observer| observer.invariants()));
        assert_eq!(supported.iter().find(|name| !all.contains(name)), None);
        let page = include_str!("../../../../../../docs/reference/apache-engine.md");
        let (_, rest) = page.split_once("never evaluated:\n\n").expect("the page has the list");
        let list = rest.split("\n\n").next().unwrap_or_default();
        let missing = Vec::from_iter(all.iter().copied().filter(|name| !supported.contains(&name)));
        assert_eq!(missing, Vec::from_iter(list.split('`').skip(1).step_by(2)));
        assert!(page.contains(&format!("{} of the {}", all.len() - missing.len(), all.len())));
    }
}
