//! Serialises a scenario to TOML: the inverse of the parser. Keys with default values are omitted.

mod clients;
mod cluster;
mod expressions;
mod steps;

use std::fmt::Write;

use crate::application::{Application, RESTART_POLICIES};
use crate::application_io::{CALL_ACTIONS, CallFault, Sample};
use crate::chaos::ChaosSection;
use crate::expect::{
    ALL_KNOWN, Expectations, ExpectedOutage, ExpectedRecovery, LossCause, OutageEnd,
    WindowedCondition,
};
use crate::known_issue::KnownIssue;
use crate::model::Scenario;
use crate::table_reader::keyword_of;
use crate::table_writer::{Table, Value};
use crate::time::{DurationRange, TimePoint, Window};

impl Scenario {
    /// Serialises the scenario to TOML. If the scenario is valid, [`crate::parse`] returns an equal
    /// scenario for the result. The comments and formatting of a loaded file are not preserved.
    pub fn to_toml(&self) -> String {
        let mut top_level = Table::default();
        top_level.set("name", &self.name.value);
        top_level.unless_default("description", self.description.as_str(), "");
        top_level.set("duration", self.duration.value);
        top_level.unless_empty("guests", Value::texts(&self.guests));
        top_level.optional("seed", self.seed);
        top_level.optional("fingerprint", self.fingerprint.as_ref());

        let mut sections = vec![("[cluster]", cluster::table(&self.cluster_section))];
        if !self.hosts.is_empty() {
            sections.push(("[hosts]", cluster::node_lists(&self.hosts)));
        }
        sections.extend(self.clients.iter().map(|client| ("[[clients]]", clients::table(client))));
        sections.extend(self.application.as_ref().map(|own| ("[application]", application(own))));
        if !self.steps.is_empty() {
            let steps = (1..).zip(&self.steps).map(|(number, step)| steps::table(step, number));
            sections.push(("[timeline]", Table::from_iter([("steps", Value::list(steps))])));
        }
        let expect = expectations(&self.expect);
        sections.extend((!expect.is_empty()).then_some(("[expect]", expect)));
        sections.extend(self.chaos.as_ref().map(|section| ("[chaos]", chaos(section))));
        if let Some(build) = &self.apache {
            let mut table = Table::from_iter([
                ("kafka", &build.kafka),
                ("jars", &build.jars),
                ("java", &build.java),
            ]);
            table.flag("patched", build.is_patched);
            table.flag("cold-start", build.is_cold_start);
            sections.push(("[apache]", table));
        }

        let mut text = String::new();
        let written = top_level.write_lines(&mut text).and_then(|()| {
            sections.iter().try_for_each(|(header, table)| {
                writeln!(text, "\n{header}")?;
                table.write_lines(&mut text)
            })
        });
        written.expect("writing to a string cannot fail");
        text
    }
}

fn application(application: &Application) -> Table {
    let default = Application::new("");
    let mut table = Table::default();
    table.set("name", &application.name);
    table.set("command", Value::texts(&application.command));
    table.unless_empty("env", Value::texts(&application.env));
    table.optional("reset", application.reset.as_ref());
    table.optional("bootstrap-variable", application.bootstrap_variable.as_ref());
    table.unless_default("instances", application.instances, default.instances);
    table.optional("clock", application.has_real_clock.then_some("real"));
    let restart = |application: &Application| keyword_of(&RESTART_POLICIES, &application.restart);
    table.unless_default("restart", restart(application), restart(&default));
    table.optional("session-timeout", application.session_timeout);
    table.optional("first-effect-takes", application.first_effect_takes);
    table.flag("tls", application.has_tls);
    table.unless_empty("users", Value::texts(&application.users));
    table.unless_empty("security", Value::texts(&application.security));
    table.unless_empty("dependencies", Value::texts(&application.dependencies));
    table.optional("call-fault", application.call_fault.as_ref().map(call_fault));
    table.optional("http-input", application.http_input.as_ref());
    table.optional("input", application.input.as_ref());
    if application.samples != default.samples {
        table.set("samples", Value::list(application.samples.iter().map(sample)));
    }
    table.optional("keys", application.keys);
    table.optional("schema", application.schema.as_ref());
    table.optional("key-schema", application.key_schema.as_ref());
    table.optional("schema-id", application.schema_id);
    table.flag("unframed", application.is_unframed);
    table.flag("tombstones", application.has_tombstones);
    table.flag("malformed", application.has_malformed_record);
    table.optional("records", application.records);
    table.unless_default("rate", application.records_per_second, default.records_per_second);
    table.flag("transactional-input", application.has_transactional_input);
    table.optional("output", application.output.as_ref());
    table.optional("dead-letters", application.dead_letters.as_ref());
    table.optional("other-topics", application.other_topics.as_ref().map(Value::texts));
    table.unless_empty("results", Value::texts(&application.results));
    table.unless_empty("ignore", Value::texts(&application.ignore));
    table.optional("match", application.id_location.as_ref().map(Value::text));
    table.flag("one-result-per-input", application.has_one_result_per_input);
    table.optional("guarantee", application.is_exactly_once.then_some("exactly-once"));
    table.flag("in-order", application.is_in_order);
    table.flag("allow-at-risk", application.allows_at_risk);
    table.optional("sends", application.sends);
    table.unless_default("recovers-within", application.recovers_within, default.recovers_within);
    table
}

fn call_fault(fault: &CallFault) -> Table {
    let mut table = Table::from_iter([("call", &fault.call)]);
    table.set("nth", fault.nth);
    table.set("do", keyword_of(&CALL_ACTIONS, &fault.action));
    table
}

fn sample(sample: &Sample) -> Value {
    let mut table = Table::default();
    table.optional("key", sample.key.as_ref());
    table.unless_empty("headers", Value::texts(&sample.headers));
    if table.is_empty() {
        return Value::text(&sample.value);
    }
    table.set("value", &sample.value);
    table.into()
}

fn expectations(expect: &Expectations) -> Table {
    let mut table = Table::default();
    table.flag("no-data-loss", expect.denies_data_loss);
    table.flag("no-duplicates", expect.denies_duplicates);
    table.optional("max-outage", expect.outage_max);
    if expect.lists_outages {
        table.set("outage", Value::list(expect.outages.iter().map(outage)));
    }
    table.unless_empty("eventually", Value::list(expect.eventually.iter().map(eventually)));
    table.unless_empty("never", Value::list(expect.never.iter().map(throughout)));
    table.unless_empty("always", Value::list(expect.always.iter().map(throughout)));
    table.unless_empty("finally", Value::texts(expect.finally.iter().map(|stated| &stated.text)));
    table.unless_empty("sometimes", Value::texts(&expect.sometimes));
    let loss = |records: &str, cause: LossCause| {
        Table::from_iter([("records", records), ("rule", cause.keyword())])
    };
    let losses = expect.allowed_losses.iter();
    let losses = losses.map(|entry| loss(&format!("acked({})", entry.topic), entry.exception));
    let metadata = expect.allows_metadata_loss.then(|| loss("metadata", LossCause::ExternalDamage));
    table.unless_empty("allowed-losses", Value::list(losses.chain(metadata)));
    table.optional("recovers", expect.recovery.as_ref().map(recovery));
    if let Some(phase) = &expect.recovery_phase {
        let mut entry = recovery(&phase.goal);
        entry.unless_empty("probes", Value::texts(&phase.probes));
        table.set("recovery-phase", entry);
    }
    if expect.known == KnownIssue::ALL {
        table.set("known-issues", Value::texts([ALL_KNOWN]));
    } else {
        table.unless_empty(
            "known-issues",
            Value::texts(expect.known.iter().map(|known| known.name())),
        );
    }
    table
}

fn outage(outage: &ExpectedOutage) -> Table {
    let mut table = Table::default();
    table.set("operation", &outage.text);
    table.set(if outage.must { "begins" } else { "may-begin" }, Value::text(&outage.opens));
    let ends = match &outage.closes {
        OutageEnd::Anytime => None,
        OutageEnd::Never => Some("never".to_owned()),
        OutageEnd::Within(window) if window.from == TimePoint::START => {
            Some(format!("<= {}", window.to))
        }
        OutageEnd::Within(window) => Some(format!("{}..{}", window.from, window.to)),
    };
    table.optional("ends", ends.as_ref());
    if outage.lasts != DurationRange::default() {
        table.set("lasts", Value::text(outage.lasts));
    }
    table
}

fn eventually((stated, window): &WindowedCondition) -> Table {
    let mut table = Table::from_iter([("condition", &stated.text.value)]);
    if window.from == TimePoint::START {
        table.set("by", Value::text(&window.to));
    } else {
        table.set("within", within(window));
    }
    table
}

/// `40s after up`
fn within(window: &Window) -> Value {
    let length = machine::Duration::from_micros(window.to.offset.abs_diff(window.from.offset));
    Value::text(format!("{length} after {}", window.from))
}

fn throughout((stated, window): &WindowedCondition) -> Value {
    if window.value == Window::WHOLE_RUN {
        return Value::text(&stated.text);
    }
    let entries = [("condition", Value::text(&stated.text)), ("during", Value::text(window))];
    Table::from_iter(entries).into()
}

fn recovery(recovery: &ExpectedRecovery) -> Table {
    let deadline = if recovery.follows_last_step {
        Value::text(recovery.time_limit())
    } else {
        within(&recovery.within)
    };
    let mut table = Table::from_iter([("within", deadline)]);
    if recovery.nodes != ExpectedRecovery::all_nodes() {
        table.set("nodes", Value::text(&recovery.nodes));
    }
    table.flag("ends-run", recovery.ends_run);
    table
}

fn chaos(section: &ChaosSection) -> Table {
    let mut table = Table::default();
    if !section.faults.is_empty() {
        table.set("faults", Value::texts(section.faults.iter().map(|fault| fault.keyword())));
    }
    table.optional("nodes", section.nodes.as_ref().map(Value::text));
    table.optional("failure-domain", section.domain.map(|domain| domain.keyword()));
    table.optional("at-once", section.at_once);
    table.optional("lasts", section.lasts);
    table
}
