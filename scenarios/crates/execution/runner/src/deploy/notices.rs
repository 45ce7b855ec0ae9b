//! Remarks for the report, such as assumptions and unsupported settings.

use std::fmt::Display;

use broker::config::ConfigWarning;
use machine::SortedSet;

#[derive(Default)]
pub struct Notices {
    all: Vec<String>,
    about_nodes: SortedSet<String>,
}

impl Notices {
    /// Whether a notice results from a node's own configuration.
    pub fn is_about_node(&self, notice: &str) -> bool {
        self.about_nodes.contains(notice)
    }

    pub(crate) fn push(&mut self, notice: String) {
        self.all.push(notice);
    }

    pub(crate) fn extend(&mut self, notices: impl Iterator<Item = String>) {
        self.all.extend(notices);
    }

    pub(super) fn push_about_node(&mut self, name: &str, remark: impl Display) {
        let notice = format!("{name}: {remark}");
        self.about_nodes.insert(notice.clone());
        self.all.push(notice);
    }

    /// Adds the warnings about a node's configuration, and returns the configuration.
    pub(super) fn note_warnings<C, W: Display>(
        &mut self,
        name: &str,
        config: Result<(C, Vec<W>), String>,
    ) -> Result<C, String> {
        let (config, warnings) = config?;
        for warning in warnings {
            self.push_about_node(name, warning);
        }
        Ok(config)
    }

    pub(super) fn remove_duplicates(&mut self) {
        let mut seen = SortedSet::new();
        self.all.retain(|notice| seen.insert(notice.clone()));
    }

    /// Takes the notices for the report. [`Self::is_about_node`] still recognises them.
    pub(crate) fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.all)
    }
}

/// The warnings about a Kafka node's settings that apply to the run's engine.
pub(super) fn of_kafka(warnings: Vec<ConfigWarning>, is_model: bool) -> Vec<String> {
    let mut notices = Vec::new();
    for warning in warnings {
        match &warning {
            ConfigWarning::NotModelled(_) | ConfigWarning::UnknownKey(_) if !is_model => {}
            ConfigWarning::NotModelled(key)
                if key.contains(".class") || key.starts_with("remote.") =>
            {
                notices.push(format!("{warning}; it needs `--engine apache`"));
            }
            _ => notices.push(warning.to_string()),
        }
    }
    notices
}
