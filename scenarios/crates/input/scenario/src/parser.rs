//! Parses a scenario file into a [`Scenario`], and reports errors with their source locations.

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use machine::SortedMap;
use report::apache_build::ApacheBuild;
use report::diagnostic_code::ScenarioCode::OutOfRange;
use report::replay::Build;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::application::ApplicationOverrides;
use crate::check::names::IdKind;
use crate::check::{names, validation};
use crate::clients;
use crate::cluster::section::{self as cluster_section, ClusterSection};
use crate::model::Scenario;
use crate::model::{FORMAT, SavedBy};
use crate::syntax::file_context::{FileContext, Located, NOWHERE};
use crate::syntax::table_reader::TableReader;
use crate::timeline::{chaos, step};
use crate::{application, expect};

/// Parses and validates a scenario. Returns all errors, ordered by location.
///
/// Node names are only checked if the cluster is defined in the file itself. Otherwise use
/// [`Scenario::check`].
pub fn parse(source: &str, file: &str) -> Result<Scenario, Vec<Diagnostic>> {
    parse_changed(source, file, &[], None, None)
}

/// Like [`parse`], for a run on `imported` if there is one: see [`Scenario::yield_to`]. The
/// scenario may use the topics of that cluster without defining them.
pub fn parse_for(
    source: &str,
    file: &str,
    imported: Option<&Cluster>,
) -> Result<Scenario, Vec<Diagnostic>> {
    parse_changed(source, file, &[], None, imported)
}

/// Like [`parse`], but the keys in each patch override those in the file. Tables are merged, and
/// all other values are replaced.
pub fn parse_with_patches(
    source: &str,
    file: &str,
    patches: &[&DeTable<'_>],
) -> Result<Scenario, Vec<Diagnostic>> {
    parse_changed(source, file, patches, None, None)
}

/// Like [`parse`], but applies `overrides` to the `[application]` table, which is created if the
/// file has none.
pub fn parse_with_application(
    source: &str,
    file: &str,
    overrides: ApplicationOverrides<'_>,
) -> Result<Scenario, Vec<Diagnostic>> {
    parse_changed(source, file, &[], Some(overrides), None)
}

/// Parses an options file for `rehearsal test`, which has only an `[application]` table. Returns
/// `None` for any other file.
pub fn parse_application_options(
    source: &str,
    file: &str,
    overrides: ApplicationOverrides<'_>,
) -> Option<Result<application::Application, Vec<Diagnostic>>> {
    let cx = FileContext::new(file, source);
    let document = cx.parse_toml(source);
    if document.get_ref().keys().map(|key| key.get_ref().as_ref()).ne(["application"]) {
        return None;
    }
    let application = TableReader::read_document(&cx, &document, "the file", |fields| {
        fields.table("application", "", |fields| application::read(fields, Some(overrides)))
    });
    Some(cx.finish(application.map(|application| application.value)))
}

fn parse_changed(
    source: &str,
    file: &str,
    patches: &[&DeTable<'_>],
    overrides: Option<ApplicationOverrides<'_>>,
    imported: Option<&Cluster>,
) -> Result<Scenario, Vec<Diagnostic>> {
    let cx = FileContext::new(file, source);
    let mut document = cx.parse_toml(source);
    for patch in patches {
        merge(document.get_mut(), patch);
    }
    let mut scenario = None;
    if !cx.has_errors() {
        scenario = TableReader::read_document(&cx, &document, "the scenario", |fields| {
            read(fields, overrides)
        });
    }
    if let Some(scenario) = &mut scenario {
        scenario.mask_settings();
        if let Some(imported) = imported {
            scenario.yield_to(imported);
        }
        let cluster = scenario.build_cluster(imported.cloned());
        validation::check_relations(scenario, cluster.as_ref(), &cx);
    }
    cx.finish(scenario)
}

pub(crate) fn merge<'a>(table: &mut DeTable<'a>, patch: &DeTable<'a>) {
    for (key, value) in patch {
        let own = table.get_mut(key.get_ref().as_ref()).map(Spanned::get_mut);
        if let (Some(DeValue::Table(own)), DeValue::Table(patch)) = (own, value.get_ref()) {
            merge(own, patch);
        } else {
            table.insert(Spanned::new(NOWHERE, key.get_ref().clone()), without_locations(value));
        }
    }
}

/// Strips the source locations from a patch value, because they refer to another file.
pub(crate) fn without_locations<'a>(value: &Spanned<DeValue<'a>>) -> Spanned<DeValue<'a>> {
    let value = match value.get_ref() {
        DeValue::Array(items) => DeValue::Array(items.iter().map(without_locations).collect()),
        DeValue::Table(entries) => {
            let mut table = DeTable::new();
            merge(&mut table, entries);
            DeValue::Table(table)
        }
        scalar => scalar.clone(),
    };
    Spanned::new(NOWHERE, value)
}

/// Parses only the `[cluster]` and `[hosts]` tables of a file, which need not be a complete
/// scenario. The result has no name and no duration yet.
///
/// # Errors
/// The file is not valid TOML, or its `[cluster]` table is missing or invalid.
pub fn read_cluster(source: &str, file: &str) -> Result<Scenario, Vec<Diagnostic>> {
    let cx = FileContext::new(file, source);
    let document = cx.parse_toml(source);
    let mut scenario = TableReader::read_document(&cx, &document, "the file", |fields| {
        fields.ignore_others();
        Some(Scenario {
            cluster_section: read_cluster_section(fields)?,
            hosts: read_hosts(fields),
            source: fields.cx.to_source(),
            ..Scenario::default()
        })
    });
    scenario.iter_mut().for_each(Scenario::mask_settings);
    if let Some(scenario) = scenario.as_ref().filter(|_| !cx.has_errors())
        && let Some(cluster) = scenario.build_cluster(None)
    {
        crate::check::settings::check(scenario, &cluster, &cx);
    }
    cx.finish(scenario)
}

fn read_cluster_section(fields: &mut TableReader<'_>) -> Option<ClusterSection> {
    if !fields.has("cluster") && !fields.has("clients") && fields.has("guests") {
        return Some(ClusterSection::default());
    }
    fields.require("cluster", "add a cluster, such as `cluster = { zookeeper = 3 }`");
    let description = "The cluster: either defined here, or imported from your configuration files";
    fields.table("cluster", description, cluster_section::read)
}

/// Reads all tables of a scenario. References to names are checked later.
pub(crate) fn read(
    fields: &mut TableReader<'_>,
    overrides: Option<ApplicationOverrides<'_>>,
) -> Option<Scenario> {
    let cx = fields.cx;
    let about_format = "The version of the file format, which a saved run states";
    if let Some(format) = fields.number::<u64>("format", about_format, 1..=u64::MAX)
        && format > FORMAT
    {
        let message =
            format!("the file has format {format}, but this version reads only format {FORMAT}");
        cx.error(OutOfRange, &fields.value_span("format"), message)
            .help("a newer version of rehearsal wrote it, so upgrade rehearsal");
        // Its other keys may be unknown too, which would hide the cause.
        fields.ignore_others();
        return None;
    }
    let name = fields.required_text(
        "name",
        "The scenario name, usually the file name: lower-case words joined by `-`",
    );
    let description = fields.text("description", "A free-text description of the scenario");
    fields.require("duration", "add the length of the run, such as `duration = \"60s\"`");
    let duration = fields.duration("duration", "The length of the run, in simulated time");
    if let Some(duration) = &duration {
        validation::check_duration(duration, cx);
    }

    let cluster_section = read_cluster_section(fields);
    let hosts = read_hosts(fields);
    let clients = fields.list(
        "clients",
        "The simulated clients, each with one workload",
        clients::reader::schema,
        |value| TableReader::read(value, "this client", cx, clients::reader::read),
    );
    let guests = fields.texts(
        "guests",
        "The names of the custom programs (guests) that a Rust test adds to the cluster",
    );
    let about_application = "Your own program under test. Running the scenario executes it";
    let application = match overrides {
        Some(overrides) if !fields.has("application") => Some(overrides.alone(cx)),
        _ => fields
            .table("application", about_application, |fields| application::read(fields, overrides)),
    };

    let steps = fields.table("timeline", "The faults and operations of the run", read_steps);
    let about_expect = "The expected results. Safety invariants are always checked";
    let expect = fields.table("expect", about_expect, expect::read);
    let chaos = fields.table(
        "chaos",
        "Limits on the random faults that `run --chaos` injects",
        chaos::read,
    );

    let about_seed = "The seed of a saved run, which `rehearsal run` uses by default";
    let seed = fields.number("seed", about_seed, 0..=u64::MAX);
    let about_fingerprint = "The fingerprint of a saved run, with which every replay is compared";
    let fingerprint = fields.text("fingerprint", about_fingerprint);
    let saved_by = fields.table("saved-by", "The build that saved the run", read_saved_by);
    let about_apache = "The code that a saved run executed. Selects `--engine apache` by default";
    let apache = fields.table("apache", about_apache, read_apache_build);

    if let Some(name) = &name {
        names::check_id(IdKind::Scenario, name, &name.span, cx);
    }
    // Names are only checked if everything could be parsed. Otherwise one error would cause many
    // follow-on errors.
    Some(Scenario {
        source: cx.to_source(),
        name: name?,
        description: description
            .map_or_else(String::new, |description| description.trim().to_string()),
        duration: duration?,
        cluster_section: cluster_section?,
        hosts,
        clients: clients.into_iter().collect::<Option<_>>()?,
        guests,
        application,
        steps: if fields.has("timeline") { steps? } else { Vec::new() },
        expect: expect.unwrap_or_default(),
        chaos,
        seed,
        fingerprint: fingerprint.map(|text| text.value),
        saved_by,
        apache,
    })
}

fn read_saved_by(fields: &mut TableReader<'_>) -> Option<SavedBy> {
    let version = fields.required_text("rehearsal", "The release, such as 0.3.0");
    let simulation = fields.required_text("simulation", "The simulation revision");
    let digest =
        fields.required_text("digest", "A hash of the scenario and its cluster as they were saved");
    let build = Build { version: version?.value, simulation: simulation?.value };
    Some(SavedBy { build, digest: digest?.value })
}

fn read_apache_build(fields: &mut TableReader<'_>) -> Option<ApacheBuild> {
    let kafka = fields.required_text("kafka", "The Kafka release, such as 4.4.0");
    let releases = fields.plain_texts("releases", "The releases that ran, for information");
    let jars = fields.required_text("jars", "The checksum of the jars");
    let java = fields.required_text("java", "The version of the JDK");
    let is_patched = fields.flag("patched", "Whether the run needs `--jars`");
    let is_cold_start = fields.flag("cold-start", "Whether each process starts a new JVM");
    Some(ApacheBuild {
        kafka: kafka?.value,
        releases,
        jars: jars?.value,
        java: java?.value,
        is_patched,
        is_cold_start,
    })
}

fn read_steps(fields: &mut TableReader<'_>) -> Option<Vec<step::StepEntry>> {
    let values = fields.list("steps", "The steps, listed in any order", step::schema, Some);
    let steps = (1..).zip(values.into_iter().flatten()).map(|(number, value)| {
        TableReader::read(value, "this step", fields.cx, |fields| step::read(fields, number))
    });
    steps.collect()
}

fn read_hosts(fields: &mut TableReader<'_>) -> SortedMap<String, Vec<Located<String>>> {
    let cx = fields.cx;
    let description = "Machines, each with the names or patterns of its nodes. Nodes on one \
         machine lose power together";
    let mut hosts = SortedMap::new();
    for (name, nodes) in fields.node_lists("hosts", "host", description) {
        names::check_id(IdKind::Host, &name, &name.span, cx);
        hosts.insert(name.value, nodes);
    }
    hosts
}
