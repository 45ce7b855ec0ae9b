//! The jars and JVM snapshots that all runs of an engine share. Each is prepared on first use.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use cluster::{Cluster, Version};
use kafka_wire::release::KafkaRelease;
use process::Sandbox;
use process::hosted::{Host, HostedProcess, Snapshot, Termination};
use report::apache_build::ApacheBuild;

use super::jvm::{self, Jvm};
use super::warm_up;
use crate::distribution::Distribution;
use crate::engine_options::{EngineOptions, initial_release};
use crate::error::LaunchError;

pub struct Installation {
    pub options: EngineOptions,
    /// Keyed by version, and by whether the user's jars are included.
    releases: Mutex<BTreeMap<(Version, bool), Arc<InstalledRelease>>>,
    sandbox: Sandbox,
}

pub struct InstalledRelease {
    pub version: Version,
    pub jvm: Jvm,
    zookeeper_snapshot: OnceLock<Result<Snapshot, Termination>>,
    kraft_snapshot: OnceLock<Result<Snapshot, Termination>>,
}

impl Installation {
    pub fn new(options: EngineOptions) -> Result<Self, LaunchError> {
        Ok(Self { options, releases: Mutex::default(), sandbox: Sandbox::new()? })
    }

    /// Installs the cluster's initial release, and describes everything that a replay depends on.
    pub fn describe(&self, cluster: &Cluster) -> Result<ApacheBuild, LaunchError> {
        let release = self.install(initial_release(cluster), cluster)?;
        Ok(ApacheBuild {
            is_cold_start: self.options.is_cold_start,
            is_patched: self.options.jars.is_some(),
            ..release.jvm.build.clone()
        })
    }

    pub fn install(
        &self,
        release: &KafkaRelease,
        cluster: &Cluster,
    ) -> Result<Arc<InstalledRelease>, LaunchError> {
        let (version, jars) = self.options.code_of(release, cluster);
        let mut releases = self.releases.lock().expect("installing does not panic");
        if let Some(installed) = releases.get(&(version, jars.is_some())) {
            return Ok(installed.clone());
        }

        let on_download = || eprintln!("downloading Kafka {version} with Maven");
        let mut distribution = Distribution::get(version, &self.sandbox, &on_download)?;
        jvm::add_classes(&mut distribution, &self.sandbox)?;
        if let Some(directory) = jars {
            distribution.prefer_jars_in(directory, &self.sandbox)?;
        }
        let jvm = Jvm::new(distribution)?;

        let installed = Arc::new(InstalledRelease {
            version,
            jvm,
            zookeeper_snapshot: OnceLock::new(),
            kraft_snapshot: OnceLock::new(),
        });
        releases.insert((version, jars.is_some()), installed.clone());
        Ok(installed)
    }

    /// Starts a JVM that executes the commands in the host's input.
    pub fn start(
        &self,
        release: &InstalledRelease,
        is_kraft: bool,
        host: Host,
    ) -> Result<HostedProcess, Termination> {
        if self.options.is_cold_start {
            return release.jvm.spawn(host, &self.sandbox);
        }
        let snapshot = if is_kraft { &release.kraft_snapshot } else { &release.zookeeper_snapshot };
        let snapshot =
            snapshot.get_or_init(|| warm_up::snapshot(&release.jvm, is_kraft, &self.sandbox));
        snapshot.as_ref().map_err(Termination::clone)?.start(host)
    }
}
