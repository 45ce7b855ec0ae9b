//! Keeps secrets out of reports and saved scenarios, without changing what a replay does.
//!
//! No engine gives a server its passwords, so settings are masked as soon as a scenario is read or
//! built, and every run uses the masked values. A program may need its secrets, so those are
//! replaced by references to environment variables when the scenario is written.

use cluster::secrets::mask_value;

use crate::Scenario;
use crate::application::secrets::{
    Argument, Secrets, application_arguments, java_arguments, property,
};
use crate::clients::client::ClientWorkload;
use crate::clients::properties::ClientProperties;
use crate::timeline::action::ActionKind;
use crate::timeline::admin::AdminToolCommand;

impl Scenario {
    /// Masks the secrets in the settings of servers and topics.
    pub(crate) fn mask_settings(&mut self) {
        let mask = |(key, value): (&String, &mut String)| *value = mask_value(key, value);
        for (key, line) in self.cluster_section.settings_mut().into_iter().flatten() {
            mask((key, &mut line.value));
        }
        for topic in &mut self.cluster_section.topics {
            topic.value.config.iter_mut().for_each(mask);
        }

        for step in &mut self.steps {
            if let Some(change) = &mut step.action.change {
                let lines = change.kafka_config.iter_mut().chain(&mut change.zookeeper_config);
                lines.filter_map(|(key, value)| Some((key, value.as_mut()?))).for_each(mask);
            }
            if let ActionKind::Admin(admin) = &mut step.action.kind
                && let AdminToolCommand::CreateTopic(cluster::Topic { config, .. })
                | AdminToolCommand::AlterConfig { config, .. }
                | AdminToolCommand::AlterBrokerConfig { config, .. } = &mut admin.command
            {
                config.iter_mut().for_each(mask);
            }
        }
    }

    /// Removes all secrets. Returns the environment variables that a replay needs instead.
    pub(crate) fn redact(&mut self) -> Vec<String> {
        // The fields may have been edited since the scenario was read.
        self.mask_settings();

        let mut arguments = Vec::new();
        if let Some(application) = &mut self.application {
            arguments.extend(application_arguments(&mut application.value));
        }
        for client in &mut self.clients {
            match &mut client.work {
                ClientWorkload::Java(program) => arguments.extend(java_arguments(program)),
                ClientWorkload::Produce(work) => {
                    arguments.extend(secret_properties(&mut work.properties))
                }
                ClientWorkload::Consume(work) => {
                    arguments.extend(secret_properties(&mut work.properties));
                    if let Some(output) = &mut work.output {
                        arguments.extend(secret_properties(&mut output.properties));
                    }
                }
                _ => {}
            }
        }
        for step in &mut self.steps {
            if let ActionKind::RunTool(tool) = &mut step.action.kind {
                arguments.extend(java_arguments(&mut tool.invocation));
            }
        }
        if arguments.is_empty() {
            return Vec::new();
        }
        Secrets::of_arguments(&arguments).redact(arguments)
    }
}

/// Only a plug-in's properties can hold secrets, because the parser drops the security properties.
fn secret_properties(properties: &mut ClientProperties) -> impl Iterator<Item = Argument<'_>> {
    properties.iter_mut().filter(|(name, value)| mask_value(name, value) != **value).map(property)
}
