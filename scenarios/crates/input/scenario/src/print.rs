//! Serialises a scenario to TOML: the inverse of the parser. Keys with default values are omitted.

use std::fmt::Write;

use crate::clients;
use crate::cluster::section as cluster_section;
use crate::model::Scenario;
use crate::model::{FORMAT, SavedBy};
use crate::syntax::table_writer::{Table, Value};
use crate::timeline::{chaos, step};
use crate::{application, expect};

impl Scenario {
    /// Serialises the scenario to TOML. If the scenario is valid, [`crate::parse`] returns an equal
    /// scenario for the result, except that references to environment variables replace its
    /// programs' secrets. The comments and formatting of a loaded file are not preserved.
    pub fn to_toml(&self) -> String {
        let mut redacted = self.clone();
        let variables = redacted.redact();
        if variables.is_empty() {
            return redacted.to_toml_with_secrets();
        }
        format!(
            "# Secrets were removed from this scenario. To replay it, supply them in these\n\
             # environment variables: {}\n{}",
            variables.join(", "),
            redacted.to_toml_with_secrets()
        )
    }

    /// Like [`Self::to_toml`], but lossless. Never write the result to a file or a report.
    pub fn to_toml_with_secrets(&self) -> String {
        let mut top_level = Table::default();
        top_level.optional("format", self.saved_by.as_ref().map(|_| FORMAT));
        top_level.set("name", &self.name.value);
        top_level.unless_default("description", self.description.as_str(), "");
        top_level.set("duration", self.duration.value);
        top_level.unless_empty("guests", Value::texts(&self.guests));
        top_level.optional("seed", self.seed);
        top_level.optional("fingerprint", self.fingerprint.as_ref());
        if let Some(SavedBy { build, digest }) = &self.saved_by {
            let keys = [
                ("rehearsal", &build.version),
                ("simulation", &build.simulation),
                ("digest", digest),
            ];
            top_level.set("saved-by", Table::from_iter(keys));
        }

        let mut sections = Vec::new();
        if !self.has_only_guests() {
            sections.push(("[cluster]", cluster_section::write(&self.cluster_section)));
        }
        if !self.hosts.is_empty() {
            sections.push(("[hosts]", cluster_section::write_node_lists(&self.hosts)));
        }
        for client in &self.clients {
            sections.push(("[[clients]]", clients::reader::write(client)));
        }
        if let Some(application) = &self.application {
            sections.push(("[application]", application::write(application)));
        }
        if !self.steps.is_empty() {
            let steps = (1..).zip(&self.steps).map(|(number, step)| step::write(step, number));
            sections.push(("[timeline]", Table::from_iter([("steps", Value::list(steps))])));
        }
        let expect = expect::write(&self.expect);
        if !expect.is_empty() {
            sections.push(("[expect]", expect));
        }
        if let Some(section) = &self.chaos {
            sections.push(("[chaos]", chaos::write(section)));
        }
        if let Some(build) = &self.apache {
            let mut table = Table::from_iter([
                ("kafka", &build.kafka),
                ("jars", &build.jars),
                ("java", &build.java),
            ]);
            table.unless_empty("releases", Value::texts(&build.releases));
            table.flag("patched", build.is_patched);
            table.flag("cold-start", build.is_cold_start);
            sections.push(("[apache]", table));
        }

        let mut text = String::new();
        write_sections(&top_level, &sections, &mut text).expect("writing to a string cannot fail");
        text
    }
}

fn write_sections(
    top_level: &Table,
    sections: &[(&str, Table)],
    text: &mut String,
) -> std::fmt::Result {
    top_level.write_lines(text)?;
    for (header, table) in sections {
        writeln!(text, "\n{header}")?;
        table.write_lines(text)?;
    }
    Ok(())
}
