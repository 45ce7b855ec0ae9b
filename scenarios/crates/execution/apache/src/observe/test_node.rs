//! Feeds an observer the activity of an imaginary server, so that its tests need no Java.

use std::collections::BTreeMap;

use broker::config::KafkaConfig;
use broker::mechanism::Mechanisms;
use bytes::Bytes;
use cluster::Version;
use history::NodeEvent;
use kafka_wire::release::KafkaRelease;
use machine::{DiskContents, Instant, WallTime};
use process::Activity;

use super::log_line::LogLine;
use super::observer::{Observed, Observer, Role};

#[derive(Default)]
pub struct Files(pub BTreeMap<&'static str, Vec<u8>>);

impl DiskContents for Files {
    fn file_len(&self, path: &str) -> Option<u64> {
        Some(self.0.get(path)?.len() as u64)
    }

    fn bytes(&self, path: &str, offset: u64, length: usize) -> Option<Bytes> {
        Some(self.0.get(path)?.iter().skip(offset as usize).take(length).copied().collect())
    }

    fn is_dir(&self, path: &str) -> bool {
        !self.entries(path).is_empty()
    }

    fn entries(&self, path: &str) -> Vec<String> {
        self.0.keys().filter_map(|file| Some(file.strip_prefix(path)?[1..].to_owned())).collect()
    }
}

pub struct TestNode<O> {
    observer: O,
    role: Role,
    version: Version,
    pub files: Files,
    pub gaps: Vec<String>,
}

impl<O: Observer + Default> TestNode<O> {
    pub fn new(role: Role, version: Version) -> Self {
        Self { observer: O::default(), role, version, files: Files::default(), gaps: Vec::new() }
    }

    pub fn kafka(release: &'static KafkaRelease, settings: &str) -> Self {
        let (config, _) =
            KafkaConfig::from_properties(&properties(settings), release, Mechanisms::of(release))
                .expect("the settings are valid");
        Self::new(Role::Kafka(config.into()), Version::exact(release.real_version))
    }

    pub fn observe(&mut self, activity: &Activity) -> Vec<NodeEvent> {
        let mut events = Vec::new();
        let observed = &mut Observed {
            node: "a",
            role: &self.role,
            version: self.version,
            now: Instant::ZERO,
            wall_time: WallTime::from_micros(0),
            disk: &self.files,
            events: &mut events,
            gaps: &mut self.gaps,
        };
        self.observer.on_activity(activity, observed);
        if let Activity::Logged(line) = activity {
            self.observer.on_log_line(&LogLine::parse(line).expect("a log line"), observed);
        }
        events
    }
}

/// Parses `key=value` pairs that are separated by spaces.
pub fn properties(settings: &str) -> Vec<(String, String)> {
    let pairs = settings.split(' ').filter_map(|setting| setting.split_once('='));
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}
