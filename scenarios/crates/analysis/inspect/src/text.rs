//! Formats an inspection as text: the problems in the files, the state of the cluster and, on
//! request, the origin of every setting.

use render::table::{table, table_with_fixed_ends};
use report::inspect::{
    Broker, Ensemble, ExitedNode, Finding, IgnoredSetting, InspectedSetting, Inspection,
    KRaftController, Modelled, Route, SettingValue, SettingsGroup, Severity,
};
use report::origin::{Location, Origin};
use report::run::Verdict;
use report::style::{Paint, Style, escape_control_chars, format_seconds, pad_to, pluralize};

/// Selects the settings that are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingsDetail {
    Hidden,
    /// Settings that are set explicitly, or that affect the outcome of failures.
    Relevant,
    All,
}

/// The whole report, with a trailing newline.
pub fn render(inspection: &Inspection, detail: SettingsDetail, style: &Style) -> String {
    let mut page = InspectionReport {
        style,
        directory: common_directory(&inspection.files),
        only_file: if let [file] = &inspection.files[..] { Some(file) } else { None },
        image: None,
        text: String::new(),
    };

    page.verdict(inspection);
    page.findings(&inspection.findings);

    let conditions = format!("{} s without faults, seed {}", inspection.seconds, inspection.seed);
    page.heading("Simulated cluster", &conditions);
    page.paragraphs("  ", &inspection.summary);
    page.zookeeper(&inspection.ensembles);
    page.registered_brokers(&inspection.ensembles);
    page.controllers(&inspection.controllers);
    let session = if inspection.ensembles.is_empty() { "controller" } else { "ZooKeeper" };
    page.brokers(&inspection.brokers, session);
    page.broker_routes(&inspection.broker_routes);
    page.client_routes(&inspection.client_routes);
    page.exits(&inspection.exits);

    page.section("Not simulated", "  ", &inspection.not_deployed);
    page.settings(inspection, detail);
    page.section("Notes", "  - ", &inspection.remarks);
    page.text
}

/// Formats a finding: severity, rule and location, then the message and hint.
pub fn render_finding(finding: &Finding, style: &Style) -> String {
    let severity = finding.severity.as_str();
    let rule = finding.rule.as_str();
    let location = finding.location.to_string();
    let is_long = format!("  {severity} {rule}  {location}").chars().count() > style.width;
    let gap = if is_long { "\n    " } else { "  " };
    let severity = style.paint(finding.severity.paint(), severity);
    let mut text = format!("  {severity} {rule}{gap}{}\n", escape_control_chars(&location));
    text.push_str(&style.wrap_after("    ", &finding.message));
    if !finding.help.is_empty() {
        text.push_str(&style.wrap_after("    help: ", &finding.help));
    }
    text
}

struct InspectionReport<'s> {
    style: &'s Style,
    /// The directory shared by all files, which is omitted in tables.
    directory: String,
    only_file: Option<&'s str>,
    /// The image shared by all nodes in the current group.
    image: Option<String>,
    text: String,
}

impl InspectionReport<'_> {
    fn heading(&mut self, title: &str, remark: &str) {
        let line = self.style.wrap_after(&format!("{title}  "), remark);
        let remark = self.style.paint(Paint::Dim, line[title.len()..].trim_end());
        self.text.push_str(&format!("\n{}{remark}\n", self.style.paint(Paint::Bold, title)));
    }

    fn paragraphs(&mut self, indent: &str, texts: &[String]) {
        self.text.extend(texts.iter().map(|text| self.style.wrap_after(indent, text)));
    }

    fn section(&mut self, title: &str, indent: &str, texts: &[String]) {
        if !texts.is_empty() {
            self.heading(title, "");
            self.paragraphs(indent, texts);
        }
    }

    /// Formats a table with only those columns that are marked as shown.
    fn table<const N: usize>(&mut self, columns: [(&str, bool); N], rows: Vec<[String; N]>) {
        let shown = |cells: [String; N]| -> Vec<String> {
            cells
                .iter()
                .zip(&columns)
                .filter(|(_, (_, is_shown))| *is_shown)
                .map(|(cell, _)| escape_control_chars(cell))
                .collect()
        };
        let header = shown(columns.map(|(name, _)| name.to_owned()));
        let rows = rows.into_iter().map(shown).collect();
        self.text.push_str(&table(header, rows, self.style));
    }

    fn verdict(&mut self, inspection: &Inspection) {
        let errors =
            inspection.findings.iter().filter(|finding| finding.severity == Severity::Error);
        let errors = pluralize(errors.count() as u64, "error", "errors");
        let (verdict, paint) = match inspection.verdict() {
            Verdict::Pass => ("OK: no errors found".to_owned(), Paint::Success),
            Verdict::Inconclusive => ("INCONCLUSIVE".to_owned(), Paint::Warning),
            Verdict::Fail => (format!("{errors} found"), Paint::Failure),
        };

        let names = inspection
            .files
            .iter()
            .map(|file| &file[self.directory.len()..])
            .collect::<Vec<_>>()
            .join(", ");
        let files = match self.only_file {
            Some(file) => file.to_owned(),
            None if self.directory.is_empty() => names,
            None => format!("{}: {names}", self.directory),
        };

        // Colour codes have no width, so they are added after wrapping.
        let line = self.style.wrap_after(&format!("{verdict}  "), &files);
        self.text.push_str(&line.replacen(&verdict, &self.style.paint(paint, &verdict), 1));
    }

    fn findings(&mut self, findings: &[Finding]) {
        if !findings.is_empty() {
            self.heading("Findings", "");
            for finding in findings {
                let text = match finding.help.as_str() {
                    "" => self.short_finding(finding),
                    _ => render_finding(finding, self.style),
                };
                self.text.push_str(&text);
            }
        }
    }

    /// Formats a finding that has no hint as a single line: severity, rule, line number and
    /// message.
    fn short_finding(&self, finding: &Finding) -> String {
        let Finding { severity, rule, location, message, .. } = finding;
        let place = escape_control_chars(&self.short_location(location));
        let message = escape_control_chars(message);
        let coloured = self.style.paint(severity.paint(), severity.as_str());
        // Colour codes have no width, so measure the line without them.
        let plain = format!("  {} {rule}  {place}  {message}", severity.as_str());
        if plain.chars().count() <= self.style.width {
            format!("  {coloured} {rule}  {place}  {message}\n")
        } else {
            format!("  {coloured} {rule}  {place}\n") + &self.style.wrap_after("    ", &message)
        }
    }

    /// Formats a location without the part of the path that all files share.
    fn short_location(&self, location: &Location) -> String {
        let Location { path, line, .. } = location;
        if self.only_file == Some(path) {
            format!("line {line}")
        } else {
            format!("{}:{line}", path.strip_prefix(&self.directory).unwrap_or(path))
        }
    }

    fn zookeeper(&mut self, ensembles: &[Ensemble]) {
        if ensembles.is_empty() {
            return;
        }

        let is_split = ensembles.len() > 1;
        self.heading("ZooKeeper", "");
        let rows = ensembles.iter().flat_map(|ensemble| {
            ensemble.servers.iter().map(|server| {
                [
                    ensemble.number.to_string(),
                    server.name.clone(),
                    server.version.clone(),
                    or_dash(server.myid.clone()),
                    format!("{:?}", server.state).to_lowercase(),
                    or_dash(server.client_address.clone()),
                ]
            })
        });
        let columns = ["ensemble", "server", "simulated as", "myid", "state", "client address"];
        let rows = rows.collect();
        self.table(columns.map(|column| (column, is_split || column != "ensemble")), rows);
    }

    fn registered_brokers(&mut self, ensembles: &[Ensemble]) {
        let mut rows = Vec::new();
        let mut has_chroot = false;
        for ensemble in ensembles {
            for cluster in &ensemble.clusters {
                has_chroot |= cluster.chroot != "/";
                for broker in &cluster.registered_brokers {
                    let is_controller = cluster.controller == Some(broker.id);
                    rows.push([
                        ensemble.number.to_string(),
                        cluster.chroot.clone(),
                        broker.id.to_string(),
                        broker.node.clone().unwrap_or_else(|| "unknown".to_owned()),
                        if is_controller { "yes" } else { "" }.to_owned(),
                        broker.endpoints.join(", "),
                    ]);
                }
            }
        }

        if !rows.is_empty() {
            self.heading("Kafka, as registered in ZooKeeper", "");
            let columns = [
                ("ensemble", ensembles.len() > 1),
                ("chroot", has_chroot),
                ("id", true),
                ("broker", true),
                ("controller", true),
                ("registered address", true),
            ];
            self.table(columns, rows);
        }
    }

    fn controllers(&mut self, controllers: &[KRaftController]) {
        if controllers.is_empty() {
            return;
        }
        self.heading("Controllers", "");
        let rows = controllers.iter().map(|controller| {
            [
                controller.name.clone(),
                controller.version.clone(),
                or_dash(controller.id.map(|id| id.to_string())),
                if controller.is_broker { "combined" } else { "dedicated" }.to_owned(),
                format!("{:?}", controller.state).to_lowercase(),
                or_dash(controller.epoch.map(|epoch| epoch.to_string())),
                or_dash(controller.address.clone()),
            ]
        });
        let columns = ["controller", "simulated as", "id", "mode", "state", "epoch", "address"];
        self.table(columns.map(|column| (column, true)), rows.collect());
    }

    /// Formats the broker table. `session` is the header of the column that shows where each broker
    /// has its session.
    fn brokers(&mut self, brokers: &[Broker], session: &str) {
        let Some(first) = brokers.first() else { return };
        let has_versions = brokers.iter().any(|broker| broker.version != first.version);
        let alive = "`alive` lists the live brokers in each broker's metadata".to_owned();
        let remark = if has_versions {
            alive
        } else {
            format!("simulated as Kafka {}; {alive}", first.version)
        };
        self.heading("Brokers", &remark);

        let rows = brokers.iter().map(|broker| {
            [
                broker.name.clone(),
                broker.version.clone(),
                or_dash(broker.id.map(|id| id.to_string())),
                broker.state.clone(),
                or_dash(broker.session.clone()),
                or_dash(Some(broker.listeners.join(" "))),
                describe_ids(&broker.alive_brokers),
            ]
        });
        let columns = ["broker", "simulated as", "id", "state", session, "listeners", "alive"];
        let rows = rows.collect();
        self.table(columns.map(|column| (column, has_versions || column != "simulated as")), rows);
    }

    fn broker_routes(&mut self, routes: &[Route]) {
        if routes.is_empty() {
            return;
        }
        self.heading("Can brokers reach each other at their advertised addresses?", "");
        if routes.len() > 1
            && routes.iter().all(|route| route.is_reachable && route.from == route.to)
        {
            let text = "Each broker is the only member of its cluster and can reach itself.";
            return self.text.push_str(&self.style.wrap_after("  ", text));
        }
        let is_short = routes.len() <= ROUTES_SHOWN_MAX;
        self.routes(routes.iter().collect(), is_short, true);
    }

    fn client_routes(&mut self, routes: &[Route]) {
        if routes.is_empty() {
            return;
        }
        self.heading("Can clients on the host reach the brokers?", "");
        // An address that only works inside containers is a problem only if no other address
        // reaches the broker.
        let shown = routes.iter().filter(|route| {
            route.is_reachable
                || !routes.iter().any(|other| other.is_reachable && other.to == route.to)
        });
        self.routes(shown.collect(), true, false);
    }

    /// Prints one line if all addresses work. Otherwise prints a table of all routes, or only of
    /// the failing routes.
    fn routes(&mut self, routes: Vec<&Route>, shows_all: bool, has_from: bool) {
        if routes.iter().all(|route| route.is_reachable) {
            // A broker's route to itself stands for all routes to its address.
            let mut addresses: Vec<_> = routes
                .iter()
                .filter(|route| !has_from || route.from == route.to)
                .map(|route| format!("{} at {}", route.to, route.address))
                .collect();
            if addresses.len() > ROUTES_SHOWN_MAX {
                let hidden = addresses.len() - ROUTES_SHOWN_MAX;
                addresses.truncate(ROUTES_SHOWN_MAX);
                addresses.push(format!("and {hidden} others"));
            }
            let text = format!("yes: {}", addresses.join(", "));
            return self.text.push_str(&self.style.wrap_after("  ", &text));
        }

        let rows = routes.iter().filter(|route| shows_all || !route.is_reachable).map(|route| {
            let found = &route.found;
            let result = if route.is_reachable {
                "yes".to_owned()
            } else if route.finds_broker {
                format!("NO: reaches {found} instead")
            } else {
                format!("NO: {found}")
            };
            let to = if route.from == route.to { "itself" } else { &route.to };
            [route.from.clone(), to.to_owned(), route.address.clone(), result]
        });
        let columns = [("from", has_from), ("to", true), ("address", true), ("reachable", true)];
        self.table(columns, rows.collect());
    }

    /// Nodes that exited at the same time for the same reason share a line.
    fn exits(&mut self, exits: &[ExitedNode]) {
        if !exits.is_empty() {
            self.heading("Nodes that exited", "");
        }
        for group in exits.chunk_by(|a, b| a.at == b.at && a.code == b.code && a.reason == b.reason)
        {
            let names = group.iter().map(|exit| exit.name.as_str()).collect::<Vec<_>>().join(", ");
            let ExitedNode { code, at, reason, .. } = &group[0];
            let line = format!("{names}: exit code {code} at {}", format_seconds(*at));
            self.text.push_str(&self.style.wrap_after("  ", &line));
            self.text.push_str(&self.style.wrap_after("    ", reason));
        }
    }

    fn settings(&mut self, inspection: &Inspection, detail: SettingsDetail) {
        if detail == SettingsDetail::Hidden {
            let count = inspection.ignored_settings.len() as u64;
            let ignored = match count {
                0 => String::new(),
                1 => "1 setting is unused or not simulated. ".to_owned(),
                _ => format!("{count} settings are unused or not simulated. "),
            };
            let hint = format!("{ignored}--settings shows all values and where they come from.");
            return self.section("Settings", "  ", &[hint]);
        }

        for group in &inspection.settings {
            self.settings_group(group, detail == SettingsDetail::All);
        }
        self.ignored_settings(&inspection.ignored_settings);
    }

    fn settings_group(&mut self, group: &SettingsGroup, shows_all: bool) {
        self.image = only_image(group);
        let mut remarks = group.nodes.clone();
        if let Some(image) = &self.image {
            remarks.push(format!("image {image}"));
        }
        self.heading(&format!("Settings for the simulated {}", group.version), &remarks.join(", "));

        let (shown, hidden): (Vec<&InspectedSetting>, Vec<_>) = group
            .settings
            .iter()
            .partition(|setting| shows_all || !setting.is_default || setting.affects_failures);
        let mut limitations: Vec<&str> = Vec::new();
        let mut rows = Vec::new();
        for setting in shown {
            let modelled = modelled_text(setting, &mut limitations);
            rows.extend(self.setting_rows(setting, group, modelled));
        }

        let rows = rows.into_iter().map(|cells| {
            let [key, value, origin, modelled] = cells.map(|cell| escape_control_chars(&cell));
            let key = break_after(&key, '.', KEY_MAX);
            let value = break_after(&value, ',', VALUE_MAX);
            vec![key, value, origin, modelled]
        });
        let columns = ["setting", "value", "from", "modelled"].map(str::to_owned).to_vec();
        self.text.push_str(&table_with_fixed_ends(columns, rows.collect(), self.style));

        for (index, limitation) in limitations.into_iter().enumerate() {
            let first = pad_to(&format!("  [{}]", index + 1), 7);
            self.text.push_str(&self.style.wrap_after(&first, limitation));
        }

        if !hidden.is_empty() {
            let limited =
                hidden.iter().filter(|setting| setting.modelled != Modelled::Fully).count();
            let count = pluralize(hidden.len() as u64, "more setting", "more settings");
            let text =
                format!("--all shows {count} with default values ({limited} not fully modelled)");
            self.text.push_str(&self.style.wrap_after("  ", &text));
        }
    }

    /// One row per setting, or one row per value if the nodes differ.
    fn setting_rows(
        &self,
        setting: &InspectedSetting,
        group: &SettingsGroup,
        modelled: String,
    ) -> Vec<[String; 4]> {
        let key = setting.key.clone();
        if let [only] = setting.values.as_slice()
            && only.nodes.len() == group.nodes.len()
        {
            return vec![[key, value_text(only), self.origins(&only.origins), modelled]];
        }
        let mut rows = vec![[key, String::new(), String::new(), modelled]];
        rows.extend(setting.values.iter().map(|value| {
            let nodes = format!("  {}", value.nodes.join(", "));
            [nodes, value_text(value), self.origins(&value.origins), String::new()]
        }));
        rows
    }

    /// Formats locations, with all lines of a file together: `docker-compose.yml:12, 31, 50`.
    fn origins(&self, origins: &[Origin]) -> String {
        let locations: Option<Vec<&Location>> = origins.iter().map(Origin::location).collect();
        // The same line in every node's copy of a file is shown as `*/zoo.cfg:12`.
        if let Some([first, others @ ..]) = locations.as_deref()
            && !others.is_empty()
            && others.iter().all(|at| at.path != first.path && at.line == first.line)
            && others.iter().all(|at| file_name(at) == file_name(first))
        {
            return format!("*/{}:{}", file_name(first), first.line);
        }

        let mut parts: Vec<String> = Vec::new();
        let mut path = "";
        for origin in origins {
            let part = match origin {
                Origin::File(at) if at.path == path => at.line.to_string(),
                Origin::File(at) => {
                    path = &at.path;
                    self.short_location(at)
                }
                Origin::Observed(_) => "observed".to_owned(),
                Origin::Default(_) => "default".to_owned(),
                Origin::Image { name, .. } if self.image.as_ref() == Some(name) => {
                    "image".to_owned()
                }
                other => other.to_string(),
            };
            if parts.last() != Some(&part) {
                parts.push(part);
            }
        }
        if parts.is_empty() { "not set".to_owned() } else { parts.join(", ") }
    }

    /// Uses a single row for a setting that several nodes share.
    fn ignored_settings(&mut self, ignored: &[IgnoredSetting]) {
        if ignored.is_empty() {
            return;
        }
        self.heading("Settings that are unused or not simulated", "");

        let mut groups: Vec<Vec<&IgnoredSetting>> = Vec::new();
        for entry in ignored {
            let same_setting = groups.iter_mut().find(|group| {
                let other = group[0];
                other.name == entry.name
                    && other.value == entry.value
                    && other.reason == entry.reason
            });
            match same_setting {
                Some(group) => group.push(entry),
                None => groups.push(vec![entry]),
            }
        }

        let rows = groups.iter().map(|group| {
            let IgnoredSetting { name, value, reason, .. } = group[0];
            let value = if value.is_empty() { "…" } else { value };
            let mut nodes: Vec<&str> = group.iter().map(|entry| entry.node.as_str()).collect();
            nodes.dedup();
            let origins: Vec<_> =
                group.iter().map(|entry| Origin::File(entry.location.clone())).collect();
            let setting = format!("{name}={value}");
            [or_dash(Some(nodes.join(", "))), setting, self.origins(&origins), reason.clone()]
        });
        let rows = rows.collect();
        self.table(["node", "setting", "from", "reason"].map(|column| (column, true)), rows);
    }
}

fn file_name(location: &Location) -> &str {
    location.path.rsplit('/').next().unwrap_or_default()
}

/// Formats broker ids as `1 2 3`, or as ranges (`1-500`) if there are many.
fn describe_ids(ids: &[i32]) -> String {
    let uses_ranges = ids.len() > ROUTES_SHOWN_MAX;
    let mut texts = Vec::new();
    for run in ids.chunk_by(|a, b| uses_ranges && *b == a.saturating_add(1)) {
        match run {
            [first, .., last] => texts.push(format!("{first}-{last}")),
            _ => texts.push(run[0].to_string()),
        }
    }
    if texts.is_empty() { "none".to_owned() } else { texts.join(" ") }
}

fn or_dash(text: Option<String>) -> String {
    text.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned())
}

/// `yes`, or `partly [1]` with the number of the limitation in the list below the table.
fn modelled_text<'s>(setting: &'s InspectedSetting, limitations: &mut Vec<&'s str>) -> String {
    let word = match setting.modelled {
        Modelled::Fully => return "yes".to_owned(),
        Modelled::Partly => "partly",
        Modelled::Not => "no",
        Modelled::Ignored => "ignored",
    };
    let listed = limitations.iter().position(|limitation| *limitation == setting.limitation);
    let index = listed.unwrap_or_else(|| {
        limitations.push(&setting.limitation);
        limitations.len() - 1
    });
    format!("{word} [{}]", index + 1)
}

fn value_text(value: &SettingValue) -> String {
    match value.value.as_deref() {
        None => "-".to_owned(),
        Some("") => "\"\"".to_owned(),
        Some(value) => value.to_owned(),
    }
}

/// With more routes than this (the number for three brokers), only failing routes are shown.
const ROUTES_SHOWN_MAX: usize = 9;
/// Longer keys are wrapped after a dot.
const KEY_MAX: usize = 36;
/// Longer lists are wrapped after a comma.
const VALUE_MAX: usize = 22;

/// Wraps `text` after occurrences of `mark`, into lines of at most `max` characters if possible.
fn break_after(text: &str, mark: char, max: usize) -> String {
    let mut lines = String::new();
    let mut length = 0;
    for part in text.split_inclusive(mark) {
        let part_length = part.chars().count();
        if length > 0 && length + part_length > max {
            lines.push_str("\n  ");
            length = 2;
        }
        lines.push_str(part);
        length += part_length;
    }
    lines
}

/// The image that the nodes in a group use, if they all use the same one.
fn only_image(group: &SettingsGroup) -> Option<String> {
    let values = group.settings.iter().flat_map(|setting| &setting.values);
    let mut images = values.flat_map(|value| &value.origins).filter_map(|origin| match origin {
        Origin::Image { name, .. } => Some(name),
        _ => None,
    });
    let first = images.next()?;
    if images.all(|image| image == first) { Some(first.clone()) } else { None }
}

/// The directory shared by all files, with a trailing slash. Empty if there is none.
fn common_directory(files: &[String]) -> String {
    let Some(first) = files.first() else { return String::new() };
    let mut shared = directory_of(first);
    while !files.iter().all(|file| file.starts_with(shared)) {
        shared = directory_of(shared.trim_end_matches('/'));
    }
    shared.to_owned()
}

/// The path up to and including its last slash.
fn directory_of(path: &str) -> &str {
    path.rfind('/').map_or("", |slash| &path[..=slash])
}
