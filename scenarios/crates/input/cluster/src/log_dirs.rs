//! The directories in which a Kafka node stores its logs.

/// A node's directories, as [normalised](Self::normalise) paths.
#[derive(Clone, Debug)]
pub struct LogDirs {
    /// `log.dirs`, which hold the partition replicas.
    pub data: Vec<String>,
    /// `metadata.log.dir`, which defaults to the first data directory.
    pub metadata: String,
}

impl LogDirs {
    /// `setting` looks up a key in `server.properties`.
    pub fn from_settings<'a>(setting: impl Fn(&str) -> Option<&'a str>) -> Self {
        let list = setting("log.dirs").or(setting("log.dir")).unwrap_or("/tmp/kafka-logs");
        let entries = list.split(',').filter(|entry| !entry.trim().is_empty());
        let data: Vec<String> = entries.map(Self::normalise).collect();
        let metadata = setting("metadata.log.dir").map(Self::normalise);
        Self { metadata: metadata.or(data.first().cloned()).unwrap_or_default(), data }
    }

    /// The absolute form of a path, for a process whose working directory is `/`.
    pub fn normalise(path: &str) -> String {
        let mut names = Vec::new();
        for name in path.trim().split('/') {
            match name {
                "" | "." => {}
                ".." => _ = names.pop(),
                _ => names.push(name),
            }
        }
        format!("/{}", names.join("/"))
    }

    /// The data directories, and the metadata directory if it is separate.
    pub fn all(&self) -> Vec<String> {
        let mut all = self.data.clone();
        if !all.contains(&self.metadata) {
            all.push(self.metadata.clone());
        }
        all
    }
}
