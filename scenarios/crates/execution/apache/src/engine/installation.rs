//! The jars and JVM snapshots that all engines and runs share. Each is prepared on first use.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};

use cluster::Version;
use kafka_wire::release::KafkaRelease;
use process::Sandbox;
use process::hosted::{Host, HostedProcess, Snapshot, Termination};
use report::apache_build::ApacheBuild;
use scenario::classpath::ClasspathEntry;
use scenario::plan::Plan;
use twox_hash::XxHash3_64;

use super::classpath::Classpath;
use super::jvm::{self, Jvm};
use super::releases::{Releases, exact_zookeeper, includes};
use super::warm_up::{self, WarmUpCost};
use crate::distribution::Distribution;
use crate::engine_options::EngineOptions;
use crate::error::LaunchError;

static INSTALLED: Mutex<BTreeMap<Code, Arc<InstalledRelease>>> = Mutex::new(BTreeMap::new());
/// Contains the snapshots of [`INSTALLED`], so it must outlive every engine.
static SANDBOX: OnceLock<Result<Arc<Sandbox>, LaunchError>> = OnceLock::new();

/// Identifies a class path.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Code {
    kafka: Version,
    /// Replaces the ZooKeeper that Kafka depends on.
    zookeeper: Option<Version>,
    patched_jars: Option<PathBuf>,
    is_instrumented: bool,
}

/// The checksum of a release, and a `jars` list.
type ClasspathKey = (String, Vec<ClasspathEntry>);

pub struct Installation {
    pub options: EngineOptions,
    sandbox: Arc<Sandbox>,
    classpaths: Mutex<BTreeMap<ClasspathKey, Arc<Classpath>>>,
}

pub struct InstalledRelease {
    pub version: Version,
    pub jvm: Jvm,
    /// Such a class path is never warmed up, because ZooKeeper starts quickly.
    is_only_for_zookeeper: bool,
    setting_names: OnceLock<Result<Vec<String>, LaunchError>>,
    zookeeper_snapshot: OnceLock<Result<Snapshot, Termination>>,
    kraft_snapshot: OnceLock<Result<Snapshot, Termination>>,
}

impl InstalledRelease {
    pub fn has_zookeeper(&self, stated: Version) -> bool {
        let actual = self.jvm.distribution.zookeeper_version().and_then(|text| text.parse().ok());
        actual.is_some_and(|actual| includes(stated, actual))
    }
}

impl Installation {
    pub fn new(options: EngineOptions) -> Result<Self, LaunchError> {
        let sandbox = SANDBOX.get_or_init(|| Ok(Arc::new(Sandbox::new()?))).clone()?;
        Ok(Self { options, sandbox, classpaths: Mutex::default() })
    }

    /// Installs all releases and `jars` of a run, and describes the initial release.
    pub fn describe(&self, releases: &Releases, plan: &Plan) -> Result<ApacheBuild, LaunchError> {
        let release = self.kafka(releases.initial, releases)?;
        for version in releases.all_kafka() {
            self.classpath(&plan.jars, &*self.kafka(version, releases)?)?;
        }
        for version in releases.all_zookeeper() {
            self.classpath(&plan.jars, &*self.zookeeper(Some(version), releases)?)?;
        }
        let mut jars = release.jvm.build.jars.clone();
        for entries in plan.classpaths() {
            if let Some(classpath) = self.classpath(entries, &release)? {
                let both = XxHash3_64::oneshot_with_seed(classpath.checksum, jars.as_bytes());
                jars = format!("{:08x}", both >> 32);
            }
        }
        Ok(ApacheBuild {
            jars,
            is_cold_start: self.options.is_cold_start,
            is_patched: self.options.jars.is_some(),
            ..release.jvm.build.clone()
        })
    }

    /// `None` if there are no entries. An engine reads each file only once for each release.
    pub fn classpath(
        &self,
        entries: &[ClasspathEntry],
        release: &InstalledRelease,
    ) -> Result<Option<Arc<Classpath>>, LaunchError> {
        if entries.is_empty() {
            return Ok(None);
        }
        // Maven and javac have their input in the sandbox, which all engines share.
        let _installing = INSTALLED.lock().expect("installing does not panic");
        let mut classpaths = self.classpaths.lock().expect("installing does not panic");
        let key = (release.jvm.build.jars.clone(), entries.to_vec());
        if !classpaths.contains_key(&key) {
            let classpath = Classpath::new(entries, &release.jvm, &self.sandbox)?;
            classpaths.insert(key.clone(), Arc::new(classpath));
        }
        Ok(classpaths.get(&key).cloned())
    }

    /// Asks a release for the names of its broker settings.
    pub fn setting_names(&self, release: &InstalledRelease) -> Result<Vec<String>, LaunchError> {
        release.setting_names.get_or_init(|| self.read_setting_names(release)).clone()
    }

    fn read_setting_names(&self, release: &InstalledRelease) -> Result<Vec<String>, LaunchError> {
        let _installing = INSTALLED.lock().expect("installing does not panic");
        let mut kafka = release.jvm.distribution.clone();
        kafka.add_class(
            "SettingNames",
            include_str!("../java/SettingNames.java"),
            &self.sandbox,
        )?;
        let output = kafka.java(&self.sandbox).arg("SettingNames").output()?;
        if !output.status.success() {
            return Err(LaunchError::without_help(String::from_utf8_lossy(&output.stderr)));
        }
        Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
    }

    /// Patched jars apply only to the initial release.
    pub fn kafka(
        &self,
        version: Version,
        releases: &Releases,
    ) -> Result<Arc<InstalledRelease>, LaunchError> {
        let patched_jars = self.options.jars.clone().filter(|_| version == releases.initial);
        let is_instrumented = releases.are_instrumented;
        self.install(Code { kafka: version, zookeeper: None, patched_jars, is_instrumented })
    }

    /// Falls back to Kafka's own ZooKeeper if no version is stated, or if it is too old to run.
    pub fn zookeeper(
        &self,
        stated: Option<Version>,
        releases: &Releases,
    ) -> Result<Arc<InstalledRelease>, LaunchError> {
        let kafka = self.kafka(releases.initial, releases)?;
        let Some(stated) = stated else { return Ok(kafka) };
        let zookeeper = exact_zookeeper(stated);
        if zookeeper.is_none() || kafka.has_zookeeper(stated) {
            return Ok(kafka);
        }
        let is_initial = releases.zookeepers.values().any(|initial| *initial == stated);
        let patched_jars = self.options.jars.clone().filter(|_| is_initial);
        // Older releases of Kafka lack libraries that newer ones of ZooKeeper need.
        let kafka = Version::exact(KafkaRelease::LAST_WITH_ZOOKEEPER.real_version);
        let is_instrumented = releases.are_instrumented;
        self.install(Code { kafka, zookeeper, patched_jars, is_instrumented })
    }

    /// Rejects `zoo.cfg` keys that none of a run's ZooKeeper releases reads.
    pub fn check_zookeeper_keys(
        &self,
        keys: &[String],
        releases: &Releases,
    ) -> Result<(), LaunchError> {
        let mut versions = Vec::from_iter(releases.all_zookeeper().map(Some));
        versions.dedup();
        if releases.zookeepers.is_empty() {
            versions.push(None);
        }
        let mut unknown = keys.to_vec();
        for version in versions {
            if !unknown.is_empty() {
                let release = self.zookeeper(version, releases)?;
                unknown =
                    release.jvm.distribution.unknown_zookeeper_keys(&unknown, &self.sandbox)?;
            }
        }
        let Some(key) = unknown.first() else { return Ok(()) };
        Err(LaunchError::new(
            format!("this ZooKeeper release does not read `{key}` from zoo.cfg"),
            "check the key in `zookeeper-config`, or set a later `zookeeper-version`",
        ))
    }

    fn install(&self, code: Code) -> Result<Arc<InstalledRelease>, LaunchError> {
        let version = code.kafka;
        let mut releases = INSTALLED.lock().expect("installing does not panic");
        if let Some(installed) = releases.get(&code) {
            return Ok(installed.clone());
        }

        let on_download = || eprintln!("downloading Kafka {version} with Maven");
        let mut distribution = Distribution::get(version, &self.sandbox, &on_download)?;
        jvm::add_classes(&mut distribution, &self.sandbox)?;
        if code.is_instrumented {
            distribution.add_stall_agent(&self.sandbox)?;
        }
        if let Some(version) = code.zookeeper {
            let on_download = || eprintln!("downloading ZooKeeper {version} with Maven");
            distribution.replace_zookeeper(version, &self.sandbox, &on_download)?;
        }
        if let Some(directory) = &code.patched_jars {
            distribution.prefer_jars_in(directory, &self.sandbox)?;
        }
        let jvm = Jvm::new(distribution)?;

        let installed = Arc::new(InstalledRelease {
            version,
            jvm,
            is_only_for_zookeeper: code.zookeeper.is_some(),
            setting_names: OnceLock::new(),
            zookeeper_snapshot: OnceLock::new(),
            kraft_snapshot: OnceLock::new(),
        });
        releases.insert(code, installed.clone());
        Ok(installed)
    }

    /// Like [`Self::start`], but never copies a warmed-up JVM.
    pub fn start_cold(
        &self,
        release: &InstalledRelease,
        host: Host,
    ) -> Result<HostedProcess, Termination> {
        release.jvm.spawn(host, &self.sandbox)
    }

    /// Starts a JVM that executes the commands in the host's input.
    pub fn start(
        &self,
        release: &InstalledRelease,
        is_kraft: bool,
        host: Host,
        cost: &mut WarmUpCost,
    ) -> Result<HostedProcess, Termination> {
        if self.options.is_cold_start || release.is_only_for_zookeeper {
            return self.start_cold(release, host);
        }
        let snapshot = if is_kraft { &release.kraft_snapshot } else { &release.zookeeper_snapshot };
        let snapshot =
            snapshot.get_or_init(|| warm_up::snapshot(&release.jvm, is_kraft, &self.sandbox, cost));
        snapshot.as_ref().map_err(Termination::clone)?.start(host)
    }
}
