//! The files that the user has dropped on the page: cluster files, a TOML file, or both.

use std::path::{Path, PathBuf};

use cluster::{Cluster, ImportOptions};
use import::{Source, essentials, import_own_sources, is_unrelated};
use lessons::playground::Playground;
use scenario::target_cluster::{cluster_files, import_options};
use scenario::{Scenario, ScenarioError, record};
use serde_json::{Value, json};
use what_if::{FileErrors, Question, ToleranceAnalyzer, ToleranceOptions};

use crate::OnProgress;
use crate::error::RequestError;

/// The dropped files, by their role.
pub(crate) struct OwnFiles {
    /// A scenario, or only its `[cluster]` table.
    toml: Option<Source>,
    cluster_files: Vec<Source>,
    /// The names of the files that are neither, such as a README.
    unrelated: Vec<String>,
}

fn is_toml(file: &Source) -> bool {
    file.name.ends_with(".toml")
}

/// Whether a line of a TOML file, which may be invalid, starts with this key or table name.
fn has_key(file: &Source, key: &str) -> bool {
    file.text.lines().any(|line| line.trim_start_matches([' ', '\t', '[']).starts_with(key))
}

impl OwnFiles {
    /// # Errors
    /// The TOML file and the other files do not belong together.
    pub fn sort(files: Vec<Source>) -> Result<Self, ScenarioError> {
        let is_related = |file: &Source| {
            if is_toml(file) { has_key(file, "cluster") } else { !is_unrelated(file) }
        };
        // If no file is of any use, the importer's errors say why.
        let recognised = Vec::from_iter(files.iter().filter(|file| is_related(file)));
        // Skipping a file that another refers to, such as an `env_file`, could change the result.
        let is_needed = |file: &&Source| {
            let name = file.name.rsplit('/').next().unwrap_or_default();
            recognised.is_empty()
                || recognised.iter().any(|other| other.name == file.name)
                || !is_toml(file) && recognised.iter().any(|other| other.text.contains(name))
        };
        let (related, unrelated): (Vec<_>, Vec<_>) = files.iter().partition(is_needed);
        let (mut tomls, cluster_files): (Vec<_>, Vec<_>) =
            related.into_iter().cloned().partition(is_toml);
        if let [first, second, ..] = &tomls[..] {
            let message = format!("`{}` and `{}` each define a cluster", first.name, second.name);
            return Err(ScenarioError::in_file(&second.name, message).with_help("remove one"));
        }

        let unrelated = unrelated.into_iter().map(|file| file.name.clone()).collect();
        let files = Self { toml: tomls.pop(), cluster_files, unrelated };
        files.check_listed_files()?;
        Ok(files)
    }

    /// Compares the cluster files with the TOML file's `from`. A browser does not say where a file
    /// is from, so only the last parts of the paths are compared.
    fn check_listed_files(&self) -> Result<(), ScenarioError> {
        let Some(Source { name, text }) = &self.toml else { return Ok(()) };
        let listed = cluster_files(&scenario::read_cluster(text, name)?.cluster_section, name);
        if let ([], [other, ..]) = (&listed[..], &self.cluster_files[..]) {
            let message = format!("`{name}` defines its own cluster, and so does `{}`", other.name);
            return Err(ScenarioError::in_file(name, message)
                .with_help("remove one, or list the cluster files in `from = [...]`"));
        }

        let parts = || self.cluster_files.iter().flat_map(|file| Path::new(&file.name));
        let mut wanted = listed.iter().filter_map(|path| path.file_name());
        let Some(missing) = wanted.find(|name| parts().all(|part| part != *name)) else {
            return Ok(());
        };
        let message = format!("`{name}` reads its cluster from `{}`", missing.display());
        Err(ScenarioError::in_file(name, message).with_help("add that file too"))
    }

    /// The names of the files from which the cluster is imported.
    pub fn cluster_file_names(&self) -> Vec<String> {
        self.cluster_files.iter().map(|file| file.name.clone()).collect()
    }

    fn import(&self, options: &ImportOptions) -> Result<Cluster, ScenarioError> {
        Ok(import_own_sources(&self.cluster_files, options)?)
    }

    /// The scenario among the files or, without one, a load on their cluster.
    pub fn playground(&self) -> Result<Playground, ScenarioError> {
        let names = self.cluster_file_names();
        let Some(toml @ Source { name, text }) = &self.toml else {
            let paths = Vec::from_iter(names.iter().map(PathBuf::from));
            return Playground::of_cluster(&paths, Some(self.import(&ImportOptions::default())?));
        };

        let is_scenario = has_key(toml, "duration");
        let mut scenario: Scenario = if is_scenario {
            scenario::parse(text, name)?
        } else {
            scenario::read_cluster(text, name)?
        };
        let mut imported = None;
        if !names.is_empty() {
            let cluster = self.import(&import_options(&scenario, &ImportOptions::default()))?;
            scenario.cluster_section.import_from(names);
            // The importer has masked the secrets among the variables.
            scenario.cluster_section.set_import_options(&cluster.import_options);
            imported = Some(cluster);
        }
        if is_scenario {
            Playground::of_imported(scenario, imported)
        } else {
            Playground::of_cluster_table(scenario, imported)
        }
    }

    /// Reduces the files to what a run needs, without secrets.
    pub fn masked(&self) -> Result<Vec<Source>, RequestError> {
        let Playground { scenario, cluster, .. } = self.playground()?;
        let mut files = Vec::new();
        if let Some(Source { name, .. }) = &self.toml {
            let text = record::without_secrets(&scenario, &cluster).to_toml();
            files.push(Source { name: name.clone(), text });
        }
        if !self.cluster_files.is_empty() {
            files.extend(essentials(&self.cluster_files).ok_or(RequestError::TooLarge)?);
        }

        // An error fails every run, even if the simulation does not depend on its line.
        let masked = Self::sort(files.clone())?.playground()?.cluster;
        if !masked.errors().map(|error| error.rule).eq(cluster.errors().map(|error| error.rule)) {
            return Err(RequestError::MaskChangesErrors);
        }
        Ok(files)
    }

    /// The findings of `rehearsal check` and, unless one is an error, the page of `what-if`.
    pub fn analyse(&self, progress: OnProgress<'_>) -> Result<Value, RequestError> {
        let files = Vec::from_iter(self.toml.iter().chain(&self.cluster_files).cloned());
        let source = what_if::source_of_files(&files)?;
        let mut answer =
            json!({ "findings": source.cluster.findings, "unrelated": self.unrelated });
        if FileErrors::of(&source).is_some() {
            return Ok(answer);
        }

        let arguments = match &self.toml {
            Some(toml) => vec![toml.name.clone()],
            None => self.cluster_file_names(),
        };
        let question = Question {
            acks: source.written_acks().unwrap_or_default(),
            seeds: what_if::TOLERANCE_SEEDS,
            command_line: format!("rehearsal what-if {}", arguments.join(" ")),
            ..Question::default()
        };
        let options = ToleranceOptions::default();
        let on_progress = |done, all| progress(done as f64 / all as f64);
        let mut analyzer = ToleranceAnalyzer::new(&question, &options, &on_progress);
        let mut tolerance = analyzer.tolerance(&source)?;
        analyzer.add_fixes(&source, &mut tolerance)?;
        answer["page"] = json!(analyzer.page(&source, &tolerance)?.to_page(what_if::matrix::TITLE));
        Ok(answer)
    }
}
