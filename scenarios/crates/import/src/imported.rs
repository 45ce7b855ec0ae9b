//! Servers and brokers as described by a single file or container, before they are checked
//! together.

use std::ops::Range;

use cluster::{Broker, Topic, ZooKeeper};
use report::origin::Location;

use super::compose::{Mount, PortMapping};
use super::image::Version;
use super::storage_tool::FormatArguments;

/// The settings through which a KRaft node finds the controllers, in order of precedence.
pub(super) const QUORUM_KEYS: [&str; 2] =
    ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];

/// The host and the port in `host:port`. The port is 0 if it is not valid.
pub(super) fn split_address(address: &str) -> (&str, u16) {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    (host.rsplit("//").next().unwrap_or_default(), port.parse().unwrap_or_default())
}

/// An entry of one of the [`QUORUM_KEYS`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ListedController<'a> {
    /// `None` for a bootstrap server.
    pub id: Option<i32>,
    pub host: &'a str,
    pub port: u16,
}

impl<'a> ListedController<'a> {
    /// `setting` returns the value of a key.
    pub fn all(setting: &dyn Fn(&str) -> Option<&'a str>) -> Vec<Self> {
        let list = QUORUM_KEYS.into_iter().filter_map(setting).find(|list| !list.is_empty());
        let parse = |entry: &'a str| {
            let (id, address) = entry.split_once('@').unwrap_or(("", entry));
            let (host, port) = split_address(address.trim());
            (port != 0).then(|| Self { id: id.trim().parse().ok(), host, port })
        };
        list.unwrap_or_default().split(',').filter_map(parse).collect()
    }
}

/// What becomes of data when its container is replaced, as by `down` and `up`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Storage {
    /// The folders that are empty afterwards. None outside of containers.
    pub lost: Vec<String>,
    /// Whether other folders are kept.
    pub is_partly_lost: bool,
    /// Whether they are in the container itself, so that `up` after an edit is enough.
    pub is_in_container: bool,
    /// A mount above a lost folder. It does not contain it, because the image has a volume there.
    pub misplaced: Option<(Location, String)>,
}

impl Storage {
    /// `locate` returns the location of a mount.
    pub fn of(
        folders: &[&str],
        mounts: &[Mount],
        image_volumes: &[&str],
        locate: impl Fn(&Mount) -> Location,
    ) -> Self {
        let mut storage = Self::default();
        for folder in folders {
            let is_above = |volume: &&str| {
                folder
                    .strip_prefix(*volume)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            };
            let volume = image_volumes.iter().copied().filter(is_above).max_by_key(|one| one.len());
            let mount = mounts.iter().filter(|mount| mount.contains(folder));
            let mount = mount.max_by_key(|mount| mount.target.len());
            // Docker puts an anonymous volume over each folder that the image declares as one,
            // unless something is mounted at exactly this folder or below.
            let is_hidden = |mount: &&Mount| mount.target.len() < volume.map_or(0, str::len);
            if mount.is_some_and(|mount| mount.source.is_some() && !is_hidden(&mount)) {
                continue;
            }
            storage.lost.push((*folder).to_owned());
            storage.is_in_container |= volume.is_none() && mount.is_none();
            if let Some(mount) = mount.filter(|mount| mount.source.is_some()) {
                storage.misplaced = Some((locate(mount), mount.target.clone()));
            }
        }
        storage.is_partly_lost = storage.lost.len() < folders.len();
        storage
    }

    pub fn is_persistent(&self) -> bool {
        self.lost.is_empty()
    }
}

pub(super) struct ImportedZooKeeper {
    pub zookeeper: ZooKeeper,
    pub location: Location,
    pub storage: Storage,
}

impl ImportedZooKeeper {
    /// The location of a setting, or else of the server.
    pub fn location_of(&self, key: &str) -> &Location {
        self.written_location(key).unwrap_or(&self.location)
    }

    pub fn written_location(&self, key: &str) -> Option<&Location> {
        let line = self.zookeeper.properties.iter().find(|line| line.key.trim() == key);
        line?.origin.location()
    }
}

/// A broker or a KRaft controller.
pub(super) struct ImportedBroker {
    pub broker: Broker,
    pub location: Location,
    pub version: Version,
    pub format: FormatArguments,
    pub ports: Vec<PortMapping>,
    pub mounts: Vec<Mount>,
    /// The folders that the image declares as volumes.
    pub image_volumes: &'static [&'static str],
    /// Determined when all settings are known.
    pub storage: Storage,
    /// Whether it uses the network of its host: `network_mode: host`, or no container at all.
    pub uses_host_network: bool,
    pub is_container: bool,
    pub auto_create_topics: Vec<AutoCreateTopic>,
}

/// A topic that the start script of a container tries to create.
pub(super) struct AutoCreateTopic {
    pub topic: Topic,
    pub span: Range<usize>,
    /// The port on which the broker must listen before the script creates the topic.
    pub required_port: String,
    /// Whether the script calls `kafka-topics --zookeeper`.
    pub needs_zookeeper: bool,
}

impl ImportedBroker {
    /// A node that runs without a container.
    pub fn on_machine(broker: Broker, location: Location, version: Version) -> Self {
        Self {
            broker,
            location,
            version,
            format: FormatArguments::default(),
            ports: Vec::new(),
            mounts: Vec::new(),
            image_volumes: &[],
            storage: Storage::default(),
            uses_host_network: true,
            is_container: false,
            auto_create_topics: Vec::new(),
        }
    }

    pub fn uses_zookeeper(&self) -> bool {
        !self.broker.is_kraft() && self.setting("zookeeper.connect").is_some()
    }

    /// Empty unless it is a KRaft node.
    pub fn listed_controllers(&self) -> Vec<ListedController<'_>> {
        ListedController::all(&|key| if self.broker.is_kraft() { self.setting(key) } else { None })
    }

    /// The host in a controller's own entry of `controller.quorum.voters`.
    pub fn own_voter_host(&self) -> Option<&str> {
        if !self.broker.is_controller() {
            return None;
        }
        let id = self.broker.id()?;
        Some(self.listed_controllers().iter().find(|one| one.id == Some(id))?.host)
    }

    pub fn format_location(&self) -> &Location {
        self.format.location.as_ref().unwrap_or(&self.location)
    }

    pub fn name(&self) -> &str {
        &self.broker.name
    }

    pub fn setting(&self, key: &str) -> Option<&str> {
        self.broker.property(key).map(|line| line.value.trim())
    }

    /// The location of the first of these settings that is present, or else of the broker.
    pub fn location_of(&self, keys: &[&str]) -> &Location {
        let lines = keys.iter().filter_map(|key| self.broker.property(key));
        lines.filter_map(|line| line.origin.location()).next().unwrap_or(&self.location)
    }
}
