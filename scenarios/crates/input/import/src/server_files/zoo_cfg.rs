//! Imports one ZooKeeper server from a `zoo.cfg` or `zookeeper.properties`.
//!
//! The file specifies neither the server's id nor its version. The id is taken from an adjacent
//! `myid` file or derived from the path. The version is derived from the syntax of the `server.N`
//! lines.

use cluster::{MYID, Property, ZooKeeper};
use report::finding_code::FindingCode;
use report::inspect::Severity::{Information, Warning};
use report::origin::{Location, Origin};
use zookeeper::config::ZooCfgSyntax;
use zookeeper::release::ZooKeeperRelease;

use super::properties_file::PropertiesFile;
use crate::imported::{ImportedZooKeeper, Storage};
use crate::importer::{Importer, join_path, sanitize_name};
use crate::name_resolution::{is_loopback, is_wildcard};
use crate::properties::PropertiesEntry;

pub(super) struct ZooCfg<'s> {
    pub file: PropertiesFile<'s>,
    myid: Option<Property>,
    /// Whether this one file represents every server in its list, in which case it is imported as
    /// the first server.
    is_first_of_all: bool,
}

/// A `server.N` line.
struct ServerLine<'e> {
    id: &'e str,
    host: &'e str,
    entry: &'e PropertiesEntry,
}

fn server_lines<'e>(file: &'e PropertiesFile<'_>) -> impl Iterator<Item = ServerLine<'e>> {
    file.entries.iter().filter_map(|entry| {
        let host = entry.value.split(':').next().unwrap_or_default();
        Some(ServerLine { id: entry.key.strip_prefix("server.")?, host, entry })
    })
}

/// Whether `host` matches `name`, in full or up to its first dot.
fn is_called(host: &str, name: &str) -> bool {
    let first = host.split('.').next().unwrap_or_default();
    host.eq_ignore_ascii_case(name) || first.eq_ignore_ascii_case(name)
}

/// The name of the file's directory, and the file's stem.
fn path_names(file: &PropertiesFile<'_>) -> [String; 2] {
    let directory = file.directory().file_name();
    [directory.map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(), file.stem()]
}

impl<'s> ZooCfg<'s> {
    pub fn read(importer: &mut Importer<'_>, file: PropertiesFile<'s>, is_only_file: bool) -> Self {
        let (myid, is_first_of_all) = match find_myid(importer, &file) {
            Some(myid) => (Some(myid), false),
            None if server_lines(&file).count() < 2 => (None, false),
            None if is_only_file => {
                let first = server_lines(&file).next();
                let myid = first
                    .map(|line| Property::new(MYID, line.id, importer.origin(&line.entry.span)));
                (myid, true)
            }
            None => {
                refuse_unknown_server(importer, &file);
                (None, false)
            }
        };
        Self { file, myid, is_first_of_all }
    }

    /// The address of the first server, if the file represents all servers.
    pub fn name_without_files(&self) -> Option<&str> {
        if self.is_first_of_all { self.address() } else { None }
    }

    /// Whether the server's name can be determined from this file alone.
    pub fn has_own_name(&self) -> bool {
        server_lines(&self.file).count() > 1 && !self.is_first_of_all
    }

    /// Whether all listed servers are on the same machine.
    pub fn is_single_host_ensemble(&self) -> bool {
        let mut lines = server_lines(&self.file);
        server_lines(&self.file).count() > 1 && lines.all(|line| is_loopback(line.host))
    }

    /// Chooses a name for the server's machine.
    pub fn host_name(&self, files: usize, index: usize, is_taken: impl Fn(&str) -> bool) -> String {
        let [directory, stem] = path_names(&self.file);
        let mut named = [&directory, &stem]
            .into_iter()
            .find(|name| server_lines(&self.file).any(|line| is_called(line.host, name)))
            .cloned();
        if named.is_none() && files > 1 {
            named = self.file.directory_name("zookeeper");
        }
        let is_distinctive = !matches!(stem.as_str(), "zoo" | "zookeeper" | "");
        if named.is_none() && is_distinctive {
            named = Some(stem);
        }
        let name = sanitize_name(&named.unwrap_or_default());
        if name.is_empty() || is_taken(&name) { format!("zookeeper-{}", index + 1) } else { name }
    }

    /// The server's name when it shares its machine with other servers.
    pub fn server_name(&self, index: usize) -> String {
        match sanitize_name(&self.file.stem()) {
            stem if matches!(stem.as_str(), "" | "zoo" | "zookeeper") => {
                format!("zookeeper-{}", index + 1)
            }
            stem => stem,
        }
    }

    pub fn id(&self) -> Option<&str> {
        Some(self.myid.as_ref()?.value.as_str())
    }

    /// The address in the server's own `server.N` line.
    pub fn address(&self) -> Option<&str> {
        let id = self.id()?;
        let host = server_lines(&self.file).find(|line| line.id == id)?.host;
        if is_loopback(host) || is_wildcard(host) { None } else { Some(host) }
    }

    pub fn import(&self, importer: &mut Importer<'_>, name: &str, host: &str) -> ImportedZooKeeper {
        let file = &self.file;
        // Only ZooKeeper 3.5 and later have these keys, or a client port in a server line.
        let is_dynamic = file.get("standaloneEnabled").is_some()
            || file.get("reconfigEnabled").is_some()
            || file.entries.iter().any(|entry| entry.key.starts_with("admin."))
            || server_lines(file).any(|line| line.entry.value.contains(';'));
        let (version, syntax) =
            if is_dynamic { ("3.5", ZooCfgSyntax::V3_5) } else { ("3.4", ZooCfgSyntax::V3_4) };
        let release = ZooKeeperRelease::for_syntax(syntax);
        let message = format!(
            "no ZooKeeper version specified; simulated as {release} because the configuration \
             uses {version} syntax"
        );
        importer.remark(
            Information,
            FindingCode::ApproximatedZooKeeper,
            &file.start,
            name,
            message,
        );

        if file.get("tickTime").is_none() {
            let message = "tickTime defaults to 3000, so session timeouts range from 6 s to 60 s";
            importer.remark(Information, FindingCode::DefaultTickTime, &file.start, name, message);
        }
        if let Some(data) = file.entry("dataDir").filter(|entry| entry.value.starts_with("/tmp")) {
            let message = format!("dataDir is {}, which may be wiped on reboot", data.value);
            importer.remark(
                Warning,
                FindingCode::EphemeralZooKeeperData,
                &data.span,
                name,
                message,
            );
        }

        let zookeeper = ZooKeeper {
            name: name.to_owned(),
            host: host.to_owned(),
            myid: self.myid.clone(),
            properties: file.properties(importer),
            release,
            syntax,
            stated_version: None,
            startup_failure: None,
            container: None,
        };
        let location = importer.location(&file.start);
        let storage = Storage::default();
        ImportedZooKeeper { zookeeper, location, storage }
    }
}

/// Determines the server id. Tries the `myid` file, then the `server.N` line whose host matches the
/// directory or file name, then the number in the file name (F05).
fn find_myid(importer: &mut Importer<'_>, file: &PropertiesFile<'_>) -> Option<Property> {
    let path = join_path(&file.source.name, "myid");
    if let Some(text) = importer.read(&path) {
        let origin = Origin::File(Location::line(&path, 1));
        return Some(Property::new(MYID, text.lines().next().unwrap_or_default(), origin));
    }

    let names = path_names(file);
    if let Some(line) =
        server_lines(file).find(|line| names.iter().any(|name| is_called(line.host, name)))
    {
        return Some(Property::new(MYID, line.id, importer.origin(&line.entry.span)));
    }

    if server_lines(file).count() < 2 {
        return None;
    }
    let [_, stem] = &names;
    let number = &stem[stem.trim_end_matches(|letter: char| letter.is_ascii_digit()).len()..];
    if server_lines(file).any(|line| line.id == number) {
        let message = format!(
            "no `myid` next to this file; assuming server {number}, based on the file name"
        );
        importer.remark(Information, FindingCode::IncompleteFiles, &file.start, "", message);
        let origin = Origin::Derived("assumed from the file name".to_owned());
        return Some(Property::new(MYID, number, origin));
    }
    None
}

/// Z05: aborts the import because the server id cannot be determined.
fn refuse_unknown_server(importer: &mut Importer<'_>, file: &PropertiesFile<'_>) {
    let Some(first) = server_lines(file).next() else { return };
    let message = "cannot determine which of these servers the file belongs to";
    let help = "add a `myid` file next to it, or name its directory after its host";
    importer.refuse(FindingCode::WrongServerId, &first.entry.span, message, "one of these", help);
}
