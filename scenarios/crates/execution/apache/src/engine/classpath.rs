//! Downloads, compiles and caches the entries of a `jars` list, without running any of their code.
//!
//! They follow the release on the class path, because a warmed-up JVM has already loaded its
//! classes.

use std::fs;
use std::hash::Hasher;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use process::Sandbox;
use process::hosted::Mounts;
use scenario::classpath::ClasspathEntry;
use twox_hash::XxHash3_64;

use super::jvm::Jvm;
use crate::distribution::{self, Distribution, cache_dir, create_atomically, pom_dependency};
use crate::error::LaunchError;

const CHECKER: &str = include_str!("../java/HiddenClasses.java");
/// The names of the compiled sources and of the output of [`CHECKER`] in a cache directory.
const CLASSES: &str = "classes";
const HIDDEN_CLASSES: &str = "hidden-classes.txt";

/// A `jars` list that is ready for the JVMs of one release.
pub struct Classpath {
    /// Includes the JDK and the release.
    pub mounts: Arc<Mounts>,
    /// The commands for `Main.java`.
    pub commands: Vec<String>,
    /// Covers the contents of the files, but not their locations.
    pub checksum: u64,
    /// The dependencies that the release overrides.
    pub warnings: Vec<String>,
}

/// A jar or a class directory.
struct Element {
    /// Absolute, or relative to the list's cache directory.
    path: PathBuf,
    /// What the scenario calls it. `None` for a transitive dependency.
    entry: Option<String>,
}

impl Classpath {
    pub fn new(
        entries: &[ClasspathEntry],
        jvm: &Jvm,
        sandbox: &Sandbox,
    ) -> Result<Self, LaunchError> {
        let release = &jvm.distribution;
        let mut checksum = XxHash3_64::new();
        let mut elements = Vec::new();
        let mut sources = Vec::new();
        // Local files are copied, because they may be rebuilt during a sweep.
        let mut copies = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            let Some(original) = entry.path() else { continue };
            let contents = fs::read(original).map_err(|error| {
                let help = "paths in `jars` are relative to the scenario file";
                LaunchError::new(format!("cannot read `{entry}`: {error}"), help)
            })?;
            let copy = format!("{index}/{}", file_name(original));
            checksum.write(copy.as_bytes());
            checksum.write(&contents);
            if let ClasspathEntry::Source(_) = entry {
                sources.push(copy.clone());
            } else {
                elements
                    .push(Element { path: copy.clone().into(), entry: Some(entry.to_string()) });
            }
            copies.push((copy, contents));
        }
        if !sources.is_empty() {
            let entry = Some("a source file".to_owned());
            elements.insert(0, Element { path: CLASSES.into(), entry });
        }

        let mut warnings = Vec::new();
        for library in libraries(entries, release, sandbox, &mut warnings)? {
            checksum.write(&fs::read(&library.path)?);
            elements.push(library);
        }

        let checksum = checksum.finish();
        let inputs = format!("{checksum} {} {:?} {CHECKER}", jvm.build, release.classpath());
        let directory = cached("jars", &inputs)?;
        if !directory.exists() {
            create_atomically(&directory, |target| {
                for (name, contents) in &copies {
                    let copy = target.join(name);
                    fs::create_dir_all(copy.parent().expect("the copy is in a directory"))?;
                    fs::write(copy, contents)?;
                }
                build(target, &sources, &elements, release, sandbox)
            })?;
        }

        let hidden =
            cluster::text::read(directory.join(HIDDEN_CLASSES)).map_err(std::io::Error::from)?;
        let mut targets = Vec::new();
        for (index, (element, class)) in elements.iter().zip(hidden.lines()).enumerate() {
            if !class.is_empty() {
                warnings.push(element.report_hidden(class, release)?);
            }
            let suffix = if element.path == Path::new(CLASSES) { "" } else { ".jar" };
            targets
                .push((format!("/rehearsal/jars/{index}{suffix}"), directory.join(&element.path)));
        }
        let commands = targets.iter().map(|(path, _)| format!("classpath\t{path}")).collect();
        let mounts = Arc::new(jvm.host().mounts.with(targets));
        Ok(Self { mounts, commands, checksum, warnings })
    }
}

impl Element {
    /// Returns a warning for a dependency, and an error for code that the scenario names.
    fn report_hidden(&self, class: &str, release: &Distribution) -> Result<String, LaunchError> {
        let name = self.entry.clone().unwrap_or_else(|| file_name(&self.path));
        let message = format!(
            "{name} in `jars` has a class `{class}`, but the JVMs of Kafka {} load their own",
            release.version()
        );
        if self.entry.is_none() {
            return Ok(message);
        }
        let help = "remove or rename the class, choose the matching `kafka-version`, or patch the \
                    release with `--jars`";
        Err(LaunchError::new(message, help))
    }
}

/// Downloads the Maven entries with their dependencies, and omits those that the release has.
fn libraries(
    entries: &[ClasspathEntry],
    release: &Distribution,
    sandbox: &Sandbox,
    warnings: &mut Vec<String>,
) -> Result<Vec<Element>, LaunchError> {
    let mut dependencies = String::new();
    let mut named = Vec::new();
    for entry in entries {
        if let ClasspathEntry::Maven { group, artifact, version } = entry {
            let version = version.clone().unwrap_or_else(|| release.version().to_string());
            dependencies += &pom_dependency(group, artifact, &version);
            named.push(format!("{artifact}-{version}.jar"));
        }
    }
    if named.is_empty() {
        return Ok(Vec::new());
    }
    let directory = cached("libraries", &dependencies)?;
    if !directory.exists() {
        let names = named.join(", ");
        eprintln!("downloading {names} with Maven");
        create_atomically(&directory, |target| {
            distribution::download(&names, &dependencies, target, sandbox)
        })?;
    }

    let provided = Vec::from_iter(release.classpath().iter().map(|jar| file_name(jar)));
    let mut libraries = Vec::new();
    let mut replaced = Vec::new();
    for path in distribution::jars_in(&directory)? {
        let name = file_name(&path);
        if provided.contains(&name) {
            continue;
        }
        if named.contains(&name) {
            libraries.push(Element { path, entry: Some(name) });
        } else if let Some(own) = provided.iter().find(|own| artifact(own) == artifact(&name)) {
            replaced.push(format!("{own} instead of {name}"));
        } else {
            libraries.push(Element { path, entry: None });
        }
    }
    if !replaced.is_empty() {
        warnings.push(format!("`jars` ran with the release's libraries: {}", replaced.join(", ")));
    }
    Ok(libraries)
}

/// Creates [`CLASSES`] and [`HIDDEN_CLASSES`] in `directory`.
fn build(
    directory: &Path,
    sources: &[String],
    elements: &[Element],
    release: &Distribution,
    sandbox: &Sandbox,
) -> Result<(), LaunchError> {
    let paths = Vec::from_iter(elements.iter().map(|element| directory.join(&element.path)));
    if !sources.is_empty() {
        let sources = Vec::from_iter(sources.iter().map(|source| directory.join(source)));
        release.compile(&sources, &paths, &directory.join(CLASSES), sandbox)?;
    }
    let mut checker = release.clone();
    checker.add_class("HiddenClasses", CHECKER, sandbox)?;
    let output = checker.java(sandbox).arg("HiddenClasses").args(&paths).output()?;
    if !output.status.success() {
        return Err(LaunchError::without_help(String::from_utf8_lossy(&output.stderr)));
    }
    Ok(fs::write(directory.join(HIDDEN_CLASSES), output.stdout)?)
}

fn cached(kind: &str, inputs: &str) -> Result<PathBuf, LaunchError> {
    Ok(cache_dir()?.join(kind).join(format!("{:016x}", XxHash3_64::oneshot(inputs.as_bytes()))))
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The words of a jar's name before its version.
fn artifact(jar: &str) -> Vec<&str> {
    jar.split('-').take_while(|word| !word.starts_with(char::is_numeric)).collect()
}
