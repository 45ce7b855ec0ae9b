//! Parses and validates scenario files ([`ScenarioFile`]).

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use machine::{Duration, SortedMap};

use crate::action::ActionKind;
use crate::cluster_section::{self, ClusterSection};
use crate::file_context::{FileContext, Located};
use crate::scenario_file::ScenarioFile;
use crate::table_reader::TableReader;
use crate::{
    application, chaos, client, condition, expect, group_members, names, step, time, time_checks,
};

impl ScenarioFile {
    /// Reports everything in the scenario that does not fit this cluster, such as unknown names.
    pub fn check(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        let cx = FileContext::new(&self.file, &self.source);
        names::check(self, Some(cluster), &cx);
        cx.take_sorted()
    }

    /// Returns this scenario with one more step, given as a TOML value (`{ do = "kill", nodes =
    /// "zk-1" }`).
    ///
    /// # Errors
    /// The errors of [`parse`] and [`Self::check`]. Locations refer to the TOML value.
    pub fn with_step(&self, written: &str, cluster: &Cluster) -> Result<Self, Vec<Diagnostic>> {
        let number = self.steps.len() + 1;
        self.with_fragment("step", written, cluster, |fields, script| {
            let value = fields.value("step", "", step::schema)?;
            let read = |fields: &mut TableReader<'_>| step::read(fields, number);
            let step = TableReader::read(value, "a step", fields.cx, read)?;
            if matches!(step.action.kind, ActionKind::AddMembers { .. }) {
                let report = fields.cx.error("E0402", &step.span, "a run cannot get new clients");
                report.help("put `add-members` into the timeline of the scenario");
            }
            if matches!(step.action.kind, ActionKind::Request { .. }) {
                let report = fields.cx.error("E0402", &step.span, "this step waits for a request");
                report.help("put it into the timeline of the scenario");
            }
            script.steps.push(step);
            Some(())
        })
    }

    /// Returns this scenario with this condition as its only `finally`.
    ///
    /// # Errors
    /// The errors of [`Self::with_step`].
    pub fn with_condition(&self, words: &str, cluster: &Cluster) -> Result<Self, Vec<Diagnostic>> {
        // JSON strings are valid TOML strings.
        let written = serde_json::Value::from(words).to_string();
        self.with_fragment("condition", &written, cluster, |fields, script| {
            let words = fields.text("condition", "")?;
            script.expect.finally = vec![condition::parse(words, fields.cx)?];
            Some(())
        })
    }

    fn with_fragment(
        &self,
        what: &str,
        written: &str,
        cluster: &Cluster,
        read: impl FnOnce(&mut TableReader<'_>, &mut Self) -> Option<()>,
    ) -> Result<Self, Vec<Diagnostic>> {
        let source = format!("{what} = {written}");
        let cx = FileContext::new(what, &source);
        let document = cx.parse_toml(&source);
        let mut script = self.clone();
        let mut fields = TableReader::new(&cx, document.get_ref(), 0..0, what);
        let was_read = !cx.has_errors() && read(&mut fields, &mut script).is_some();
        script.references.append(&mut cx.references.borrow_mut());
        if was_read && !cx.has_errors() {
            names::check(&script, Some(cluster), &cx);
        }
        cx.finish(was_read.then_some(script))
    }
}

/// Parses and validates a scenario. Returns all errors, ordered by location.
///
/// Names of nodes are only checked if the cluster is defined in the file itself. Otherwise use
/// [`ScenarioFile::check`].
pub fn parse(source: &str, file: &str) -> Result<ScenarioFile, Vec<Diagnostic>> {
    let cx = FileContext::new(file, source);
    let document = cx.parse_toml(source);
    let mut script = None;
    if !cx.has_errors() {
        script =
            TableReader::read_document(&cx, &document, "a scenario", |fields| read(fields, file));
    }
    if let Some(script) = &mut script {
        group_members::expand(&mut script.clients, &mut script.steps, &cx);
        script.references = cx.references.take();
        names::check(script, script.build_cluster(None).as_ref(), &cx);
        time_checks::check(script, &cx);
    }
    cx.finish(script)
}

/// Parses only the `[cluster]` table of a file, which need not be a complete scenario.
///
/// # Errors
/// The file is not valid TOML, or its `[cluster]` table is missing or invalid.
pub fn read_cluster(source: &str, file: &str) -> Result<ClusterSection, Vec<Diagnostic>> {
    let cx = FileContext::new(file, source);
    let document = cx.parse_toml(source);
    let section = TableReader::read_document(&cx, &document, "the file", |fields| {
        fields.ignore_others();
        read_cluster_section(fields)
    });
    cx.finish(section)
}

fn read_cluster_section(fields: &mut TableReader<'_>) -> Option<ClusterSection> {
    fields.require("cluster", "as in `cluster = { zookeeper = 3 }`");
    let about =
        "The cluster: a few words for one that is made here, or the names of one's own files";
    fields.table("cluster", about, cluster_section::read)
}

/// Reads all tables of a scenario. References to names are checked later.
pub(crate) fn read(fields: &mut TableReader<'_>, file: &str) -> Option<ScenarioFile> {
    let cx = fields.cx;
    let name =
        fields.required_text("name", "Lower-case words joined by `-`, as the file is called");
    let about = fields.text("about", "What the scenario is about");
    fields.require("duration", "as in `duration = \"60s\"`");
    let duration = fields.duration("duration", "How long it runs, in simulated time");
    if let Some(duration) = duration.as_ref().filter(|one| one.value == Duration::ZERO) {
        let report = cx.error(time::CODE, &duration.span, "a scenario of no length tests nothing");
        report.label("no time").help("brokers need about 20 s to start and to create topics");
    }
    let cluster_section = read_cluster_section(fields);
    let hosts = read_hosts(fields);
    let client = |value| TableReader::read(value, "a client", cx, client::read);
    let clients = fields.list("clients", "Clients, each with a workload", client::schema, client);
    let guests = fields.texts("guests", "Programs that a test brings along");
    let about_application = "A program of your own. Running the scenario executes it";
    let application = fields.table("application", about_application, application::read);
    let steps = fields.table("timeline", "What happens", |fields| {
        let values = fields.list("steps", "What happens, in any order", step::schema, Some);
        let steps = (1..).zip(values.into_iter().flatten()).map(|(number, value)| {
            TableReader::read(value, "a step", fields.cx, |fields| step::read(fields, number))
        });
        steps.collect::<Option<Vec<_>>>()
    });
    let has_steps = !fields.has("timeline") || steps.is_some();
    let about_expect = "What is expected. Safety checks are always on";
    let expect = fields.table("expect", about_expect, expect::read);
    let chaos = fields.table("chaos", "The random faults of `run --chaos`", chaos::read);
    let about_seed = "The seed of the run that was saved here: the default for `run`";
    let seed = fields.number("seed", about_seed, 0..=u64::MAX);
    let about_fingerprint = "The fingerprint of that run, verified by `rehearsal run`";
    let fingerprint = fields.text("fingerprint", about_fingerprint);
    if let Some(name) = &name {
        names::check_id("scenario", name, &name.span, cx);
    }
    // Only check names if everything could be parsed. Otherwise one mistake would cause many
    // errors.
    Some(ScenarioFile {
        file: file.to_string(),
        source: cx.source().to_string(),
        name: name?,
        about: about.map_or_else(String::new, |about| about.trim().to_string()),
        duration: duration?,
        cluster_section: cluster_section?,
        hosts,
        clients: clients.into_iter().collect::<Option<_>>()?,
        guests,
        application,
        steps: has_steps.then(|| steps.unwrap_or_default())?,
        expect: expect.unwrap_or_default(),
        chaos,
        seed,
        fingerprint: fingerprint.map(|text| text.value),
        references: Vec::new(),
    })
}

fn read_hosts(fields: &mut TableReader<'_>) -> SortedMap<String, Vec<Located<String>>> {
    let cx = fields.cx;
    let about =
        "Machines that lose power as a whole, with the names or patterns of the nodes on them";
    let host = |(name, nodes): (Located<String>, _)| {
        names::check_id("host", &name, &name.span, cx);
        (name.value, nodes)
    };
    fields.node_lists("hosts", "host", about).into_iter().map(host).collect()
}
