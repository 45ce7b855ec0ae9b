//! Decides what a node's process is: the model, another engine's code, or a placeholder for a real
//! process, and whether a proxy intercepts its requests.

use std::cell::RefCell;
use std::rc::Rc;

use kafka_proxy::{Proxy, Rule, Rules};
use machine::{Duration, SortedMap};
use scenario::action::ActionKind;
use scenario::plan::{Plan, Trigger};
use world::{HostId, NodeId, ProcessStart, World};

use super::external::ExternalRun;
use super::node::{Node, RealExit};

/// Whether the nodes run simulated or real processes.
#[derive(Clone)]
pub enum Processes {
    Simulated,
    /// Another engine provides the processes, which run in the simulated world.
    External(Rc<dyn ExternalRun>),
    /// The simulation only keeps track of faults. See [`crate::real_run`].
    Real,
}

pub(crate) struct ProcessFactory {
    /// Set if another engine provides the processes.
    pub external: Option<Rc<dyn ExternalRun>>,
    /// The exit status of each real process, or `None` if the nodes are simulated.
    real_exits: Option<SortedMap<NodeId, RealExit>>,
    request_rules: Rc<RefCell<Rules>>,
}

impl ProcessFactory {
    pub(super) fn new(processes: Processes, plan: &Plan) -> Self {
        let (external, real_exits) = match processes {
            Processes::Simulated => (None, None),
            Processes::External(run) => (Some(run), None),
            Processes::Real => (None, Some(SortedMap::new())),
        };
        Self { external, real_exits, request_rules: Rc::new(RefCell::new(request_rules(plan))) }
    }

    pub fn is_real(&self) -> bool {
        self.real_exits.is_some()
    }

    pub fn runs_model(&self) -> bool {
        self.external.is_none() && !self.is_real()
    }

    /// Adds a node whose processes `make` creates, unless they are real.
    pub(super) fn add_node(
        &mut self,
        world: &mut World<Node>,
        name: &str,
        host: HostId,
        make: impl Fn(&ProcessStart) -> Node + 'static,
    ) -> NodeId {
        match &mut self.real_exits {
            None if self.request_rules.borrow().concern(name) => {
                let rules = self.request_rules.clone();
                world.add_node(name, host, move |start| {
                    Node::Proxied(Box::new(Proxy::new(make(start), &start.node, rules.clone())))
                })
            }
            None => world.add_node(name, host, make),
            Some(exits) => {
                let exit = RealExit::default();
                let process_exit = exit.clone();
                let node = world.add_node(name, host, move |_| Node::Real(process_exit.clone()));
                exits.insert(node, exit);
                node
            }
        }
    }

    /// Makes the placeholder of a real process exit at its next input.
    pub fn set_real_exit(&self, node: NodeId, code: i32, reason: String) {
        let exits = self.real_exits.as_ref().expect("this is a real run");
        exits[&node].replace(Some((code, reason)));
    }
}

fn request_rules(plan: &Plan) -> Rules {
    let mut rules = Rules::default();
    for (index, step) in plan.steps.iter().enumerate() {
        let Trigger::OnRequest { pattern, clients, .. } = step.trigger.clone() else { continue };
        let (fault, lasts) = match step.action.kind {
            ActionKind::Request { fault, lasts } if !plan.left_out.contains(&step.id) => {
                (Some(fault), lasts)
            }
            _ => (None, Duration::ZERO),
        };
        rules.add(Rule { step: index, pattern, clients, fault, lasts });
    }
    rules
}
