//! Which admin tool belongs to which topic or step of the plan.

use world::NodeId;

#[derive(Default)]
pub struct AdminTools {
    /// The tools that create the scenario's topics, in the order of the topics.
    pub topic_creators: Vec<NodeId>,
    /// The tools that steps run, each with its step's index in the plan.
    pub of_steps: Vec<(usize, NodeId)>,
}

impl AdminTools {
    /// The index in the plan of the topic that this node creates.
    pub(crate) fn topic_created_by(&self, node: NodeId) -> Option<usize> {
        // Node ids increase in the order in which nodes are added.
        self.topic_creators.binary_search(&node).ok()
    }

    pub(crate) fn of_step(&self, index: usize) -> Option<NodeId> {
        let (_, tool) = self.of_steps.iter().find(|(step, _)| *step == index)?;
        Some(*tool)
    }

    pub(crate) fn belongs_to_step(&self, node: NodeId) -> bool {
        self.of_steps.iter().any(|(_, tool)| *tool == node)
    }
}
