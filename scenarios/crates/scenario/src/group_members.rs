//! Makes a client of each member of a consumer group: of those that `members = 3` declares, and of
//! those that `add-members` steps start.

use kafka_client::GroupProtocol;

use crate::action::ActionKind;
use crate::client::{ClientEntry, ClientWorkload, ConsumerWorkload};
use crate::file_context::FileContext;
use crate::selector::Selector;
use crate::step::{StepEntry, StepTime};

/// Also sets the targets of `add-members` steps. New members are like the first one of their group.
pub fn expand(clients: &mut Vec<ClientEntry>, steps: &mut [StepEntry], cx: &FileContext) {
    let declared = std::mem::take(clients);
    let first_of = |group: &str| declared.iter().find(|one| one.work.group() == Some(group));
    for client in &declared {
        match client.work {
            ClientWorkload::Consume(ConsumerWorkload { members: Some(count), .. }) => {
                clients.extend((1..=count).map(|number| member(client, number)));
            }
            _ => clients.push(client.clone()),
        }
        if let Some(first) = client.work.group().and_then(first_of)
            && first.work.topic() != client.work.topic()
        {
            let message = "members of one group with different topics are not simulated";
            let report = cx.error("E0408", &client.id.span, message);
            report.also(&first.id.span, "in the same group").help("give each topic its own group");
        }
        if let Some(first) = client.work.group().and_then(first_of)
            && protocol_of(first) != protocol_of(client)
        {
            let message =
                "members of one group with different protocols or assignors are not simulated";
            cx.error("E0408", &client.id.span, message).also(&first.id.span, "in the same group");
        }
    }
    for step in steps {
        let ActionKind::AddMembers { group, count } = &step.action.kind else { continue };
        if !matches!(
            step.when,
            StepTime::At(_)
                | StepTime::Mark { .. }
                | StepTime::Request { .. }
                | StepTime::Condition { times: 1, .. }
        ) {
            let report = cx.error("E0408", step.when.span(), "`add-members` cannot be repeated");
            report.help("write one step for each time");
        }
        // An unknown group is reported with the other names.
        let Some(first) = first_of(group) else { continue };
        let known = clients.iter().filter(|one| one.id.span == first.id.span).count();
        let added = (known + 1..=known + count).map(|number| member(first, number));
        step.action.targets = Selector::Nodes(added.clone().map(|one| one.id.value).collect());
        clients.extend(added.map(|one| ClientEntry { start: None, ..one }));
    }
    for (index, client) in clients.iter().enumerate() {
        if let Some(instance @ (_, id)) = instance_of(client)
            && clients[..index].iter().any(|other| instance_of(other) == Some(instance))
        {
            let message = format!("several members have the group.instance.id `{id}`");
            let report =
                cx.error("E0408", &client.id.span, message).label("they would fence each other");
            report.help("`static = true` gives each member its own");
            return;
        }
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
