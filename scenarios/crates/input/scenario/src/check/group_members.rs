//! Expands consumer groups into one client per member, both for the members that `members = 3`
//! declares and for those that `add-members` steps start.

use std::borrow::Cow;

use kafka_client::GroupProtocol;
use report::diagnostic_code::ScenarioCode::ConflictingValues;

use crate::clients::client::{ClientEntry, ClientWorkload, ConsumerWorkload};
use crate::expression::selector::Selector;
use crate::model::Scenario;
use crate::syntax::file_context::FileContext;
use crate::timeline::action::ActionKind;
use crate::timeline::step::StepTime;

impl Scenario {
    /// Returns this scenario with one client per group member, and with the new members as the
    /// targets of `add-members` steps. A new member has the same settings as the first member of
    /// its group.
    ///
    /// The result is for planning and checking. It cannot be edited or saved.
    pub fn with_members(&self) -> Cow<'_, Self> {
        let is_expanded = self.clients.iter().any(|client| client.member_of.is_some());
        if is_expanded || self.clients.iter().all(|client| client.work.group().is_none()) {
            return Cow::Borrowed(self);
        }

        let mut clients = Vec::new();
        for client in &self.clients {
            match declared_members(client) {
                Some(count) => clients.extend((1..=count).map(|number| member(client, number))),
                None => clients.push(client.clone()),
            }
        }

        let mut expanded = Self { clients, ..self.clone() };
        for step in &mut expanded.steps {
            let ActionKind::AddMembers { group, count } = &step.action.kind else { continue };
            // An unknown group is reported later, when all names are checked.
            let Some(first) = self.first_member_of(group) else { continue };
            let existing = expanded
                .clients
                .iter()
                .filter(|client| *client.member_of.as_ref().unwrap_or(&client.id) == *first.id)
                .count();
            let mut added = Vec::new();
            for number in existing + 1..=existing + count {
                // The step starts the new member.
                let new = ClientEntry { start: None, ..member(first, number) };
                added.push(new.id.value.clone());
                expanded.clients.push(new);
            }
            step.action.targets = Selector::Nodes(added);
        }
        Cow::Owned(expanded)
    }

    fn first_member_of(&self, group: &str) -> Option<&ClientEntry> {
        self.clients.iter().find(|client| client.work.group() == Some(group))
    }
}

/// Reports groups that are not simulated. `expanded` is the result of `scenario.with_members()`.
pub fn check(scenario: &Scenario, expanded: &Scenario, cx: &FileContext) {
    check_members_agree(scenario, cx);
    check_additions_fire_once(scenario, cx);
    check_instance_ids(&expanded.clients, cx);
}

fn check_members_agree(scenario: &Scenario, cx: &FileContext) {
    for client in &scenario.clients {
        let first = client.work.group().and_then(|group| scenario.first_member_of(group));
        let Some(first) = first else { continue };
        if first.work.topic() != client.work.topic() {
            let message = "a group whose members consume different topics is not simulated";
            let report = cx.error(ConflictingValues, &client.id.span, message);
            report.also(&first.id.span, "in the same group").help("give each topic its own group");
        }
        if protocol_of(first) != protocol_of(client) {
            let message =
                "a group whose members use different protocols or assignors is not simulated";
            cx.error(ConflictingValues, &client.id.span, message)
                .also(&first.id.span, "in the same group")
                .help("give all members the same `protocol` and `assignor`");
        }
    }
}

/// The members that a step adds are created before the run, so there is only one set of them.
fn check_additions_fire_once(scenario: &Scenario, cx: &FileContext) {
    for step in &scenario.steps {
        let fires_once = match step.when {
            StepTime::At(_) | StepTime::CoveragePoint { .. } | StepTime::Request { .. } => true,
            StepTime::Condition { times, .. } => times == 1,
            StepTime::Every { .. } => false,
        };
        if matches!(step.action.kind, ActionKind::AddMembers { .. }) && !fires_once {
            let report =
                cx.error(ConflictingValues, step.when.span(), "`add-members` cannot be repeated");
            report.help("write a separate step for each addition");
        }
    }
}

fn check_instance_ids(clients: &[ClientEntry], cx: &FileContext) {
    for (index, client) in clients.iter().enumerate() {
        if let Some(instance @ (_, id)) = instance_of(client)
            && client.member_of.is_some()
            && clients[..index].iter().any(|other| {
                other.member_of == client.member_of && instance_of(other) == Some(instance)
            })
        {
            let message = format!("several members have the group.instance.id `{id}`");
            let report = cx
                .error(ConflictingValues, &client.id.span, message)
                .label("they would fence each other");
            report.help(
                "use `static = true` instead of `instance-id` to give each member a unique id",
            );
            return;
        }
    }
}

fn declared_members(client: &ClientEntry) -> Option<usize> {
    match client.work {
        ClientWorkload::Consume(ConsumerWorkload { members, .. }) => members,
        _ => None,
    }
}

fn protocol_of(client: &ClientEntry) -> Option<&GroupProtocol> {
    let ClientWorkload::Consume(consume) = &client.work else { return None };
    consume.protocol.as_ref()
}

/// The group and the `group.instance.id` of a static member.
fn instance_of(client: &ClientEntry) -> Option<(&str, &str)> {
    let ClientWorkload::Consume(consume @ ConsumerWorkload { is_static: true, .. }) = &client.work
    else {
        return None;
    };
    Some((consume.group.as_deref()?, consume.instance_id.as_ref().unwrap_or(&client.id.value)))
}

fn member(client: &ClientEntry, number: usize) -> ClientEntry {
    let mut member = ClientEntry { member_of: Some(client.id.value.clone()), ..client.clone() };
    member.id.value = format!("{}-{number}", client.id.value);
    member
}
