//! Checks where brokers and ZooKeeper servers keep their data: whether brokers share a folder, and
//! what is left when containers are replaced, as by `docker compose down` and `up`.

use broker::config::KafkaConfig;
use machine::SortedMap;
use report::inspect::Severity::{Error, Warning};

use super::namespaces::Namespace;
use crate::compose::Mount;
use crate::connect_string::ZooKeeperEndpoint;
use crate::imported::{ImportedBroker, ImportedZooKeeper, Storage};
use crate::importer::{Importer, join_names};

/// Part of the default log directory of wurstmeister/kafka. Its value is only known in the
/// container.
const HOSTNAME_PLACEHOLDER: &str = "$HOSTNAME";

/// K12. Also determines whether the logs outlive the container.
pub(super) fn check_log_dirs(
    importer: &mut Importer<'_>,
    brokers: &mut [ImportedBroker],
    configs: &[Option<KafkaConfig>],
) {
    let mut owners: SortedMap<(String, String), String> = SortedMap::new();
    for (one, config) in brokers.iter_mut().zip(configs) {
        let Some(config) = config else { continue };
        let mut folders = Vec::new();
        folders.extend(one.broker.is_broker().then(|| config.log_dir.trim_end_matches('/')));
        folders.extend(config.roles.map(|_| config.metadata_log_dir.trim_end_matches('/')));
        folders.dedup();
        let folder = folders[0];
        if one.is_container {
            one.storage = Storage::of(&folders, &one.mounts, one.image_volumes, |mount| {
                importer.location(&mount.span)
            });
        }
        if folder.contains(HOSTNAME_PLACEHOLDER) {
            // Each container has its own folder.
            one.storage = Storage { lost: vec![folder.to_owned()], ..Storage::default() };
        }
        let mounts = one.mounts.iter().filter(|mount| mount.contains(folder));
        let mount = mounts.max_by_key(|mount| mount.target.len());
        let (disk, path) = match mount.map(|mount| (&mount.source, &folder[mount.target.len()..])) {
            _ if !one.is_container => (format!("the disk of {}", one.broker.host), folder),
            _ if !one.storage.is_persistent() => continue,
            Some((Some(source), path)) => (source.clone(), path),
            _ => continue,
        };
        let name = one.name().to_owned();
        let owner = owners.entry((disk.clone(), path.to_owned())).or_insert_with(|| name.clone());
        if *owner != name {
            let message = format!(
                "{folder} is on `{disk}`, where {owner} has its logs too: the second one to start \
                 exits, here {name}"
            );
            let location = match mount {
                Some(mount) => importer.location(&mount.span),
                None => one.location_of(&["log.dirs"]).clone(),
            };
            let help = "give each broker a volume of its own";
            importer.report(Error, "K12", &location, &name, message, help);
            one.broker.startup_failure = Some(format!(
                "Failed to acquire lock on file .lock in {folder}. A Kafka instance in \
                 another process or thread is using this directory."
            ));
        }
    }
}

/// Z12, K13, K21: data that is lost when containers are replaced. If ZooKeeper loses it and a
/// broker does not, the broker never starts again.
pub(super) fn check_storage(
    importer: &mut Importer<'_>,
    servers: &[ImportedZooKeeper],
    brokers: &[ImportedBroker],
    namespaces: &[Namespace],
    endpoints: &[ZooKeeperEndpoint],
) {
    let mut is_reported = vec![false; servers.len()];
    let mut lost: Vec<(&str, &ImportedBroker)> = Vec::new();
    for (one, namespace) in brokers.iter().zip(namespaces) {
        let is_used = |server: &&ImportedZooKeeper| {
            let mut used = endpoints.iter().filter(|endpoint| namespace.contains(endpoint));
            used.any(|endpoint| endpoint.server == server.zookeeper.name)
        };
        let used: Vec<&ImportedZooKeeper> = servers.iter().filter(is_used).collect();
        let is_forgotten =
            !used.is_empty() && used.iter().all(|server| !server.storage.is_persistent());
        if !one.storage.is_persistent() {
            // If nobody keeps data, one finding says it of all.
            lost.push((if is_forgotten { "Z12" } else { "K13" }, one));
        } else if is_forgotten
            && one.version.is_at_least(2, 4) // KAFKA-7335
            && one.broker.startup_failure.is_none()
        {
            report_forgotten_cluster(importer, one, &used);
            for (server, is_reported) in servers.iter().zip(&mut is_reported) {
                *is_reported |= is_used(&server);
            }
        }
    }
    for (server, _) in servers.iter().zip(is_reported).filter(|(_, is_reported)| !is_reported) {
        if !server.storage.is_persistent() {
            let location = &server.location;
            let name = &server.zookeeper.name;
            report_lost_data(importer, "Z12", location, name, &server.storage);
        }
    }
    for (rule, one) in lost {
        let location = one.location_of(&["log.dirs"]);
        let is_for_data =
            |mount: &&Mount| mount.source.is_some() && mount.target.ends_with("/data");
        let unused = one.mounts.iter().find(is_for_data);
        if one.storage.is_in_container
            && let Some(Mount { target, span, .. }) = unused
        {
            let folders = one.storage.lost.join(" and ");
            let message = format!(
                "{folders} is not in the volume at {target}: its data is lost with the container"
            );
            let help = format!("keep the data in {target}: set `log.dirs`");
            importer.report(Warning, rule, span, one.name(), message, help);
        } else {
            report_lost_data(importer, rule, location, one.name(), &one.storage);
        }
    }
    check_controller_storage(importer, brokers, namespaces);
}

/// K21: brokers that keep their data, while no controller does.
fn check_controller_storage(
    importer: &mut Importer<'_>,
    nodes: &[ImportedBroker],
    namespaces: &[Namespace],
) {
    let all =
        || nodes.iter().zip(namespaces).filter(|(one, _)| one.broker.startup_failure.is_none());
    for (one, namespace) in all().filter(|(one, _)| one.storage.is_persistent()) {
        let controllers =
            || all().filter(|(other, of)| *of == namespace && other.broker.is_controller());
        let Some((first, _)) = controllers().next() else { continue };
        if controllers().all(|(other, _)| !other.storage.is_persistent()) {
            let message = "it keeps its data and the controllers do not: after `docker compose \
                           down` and `up` they know none of its topics";
            let help =
                format!("mount named volumes at {} of the controllers", first.storage.lost[0]);
            importer.report_unsimulated("K21", &first.location, one.name(), message, help);
        }
    }
}

/// K21
fn report_forgotten_cluster(
    importer: &mut Importer<'_>,
    one: &ImportedBroker,
    used: &[&ImportedZooKeeper],
) {
    let names: Vec<&str> = used.iter().map(|server| &*server.zookeeper.name).collect();
    let verb = if names.len() > 1 { "do" } else { "does" };
    let names = join_names(&names);
    let storage = &used[0].storage;
    // Old snapshots may contain the cluster id, if only the transaction log is lost.
    let usually = if storage.is_partly_lost { "usually " } else { "" };
    let message = format!(
        "it keeps its data and {names} {verb} not: after `docker compose down` and `up` it \
         {usually}exits at every start (InconsistentClusterIdException)"
    );
    let folders = storage.lost.join(" and ");
    let (location, help) = match &storage.misplaced {
        Some((location, target)) => {
            let help = format!(
                "mount {folders} of {names}: the volume at {target} does not contain them, because \
                 the image has volumes of its own there"
            );
            (location, help)
        }
        None => (
            &used[0].location,
            format!("mount named volumes at {folders} of {names}, or keep neither"),
        ),
    };
    importer.report_unsimulated("K21", location, one.name(), message, help);
}

fn report_lost_data(
    importer: &mut Importer<'_>,
    rule: &'static str,
    location: &report::origin::Location,
    node: &str,
    storage: &Storage,
) {
    let folders = storage.lost.join(" and ");
    if let Some((location, target)) = &storage.misplaced {
        let message = format!(
            "{folders} is not in the volume at {target}, because the image has a volume of its own \
             there: it is lost with `docker compose down`"
        );
        return importer.report(Warning, rule, location, node, message, "mount the folder itself");
    }
    if folders.contains(HOSTNAME_PLACEHOLDER) {
        let message = "each new container has an empty log folder";
        return importer.remark(Warning, "K13", location, node, message);
    }
    let message = if storage.is_in_container {
        "all data is lost with the container"
    } else {
        "all data is lost with `docker compose down`"
    };
    importer.remark(Warning, rule, location, node, message);
}
