//! ZooKeeper configuration keys: the modelled keys, the unmodelled keys, and suggestions for
//! misspelt keys.

const MODELLED: [&str; 19] = [
    "4lw.commands.whitelist",
    "autopurge.purgeInterval",
    "autopurge.snapRetainCount",
    "clientPort",
    "clientPortAddress",
    "cnxTimeout",
    "dataDir",
    "dataLogDir",
    "extendedTypesEnabled",
    "forceSync",
    "initLimit",
    "maxClientCnxns",
    "maxSessionTimeout",
    "minSessionTimeout",
    "peerType",
    "quorumListenOnAllIPs",
    "snapCount",
    "syncLimit",
    "tickTime",
];

/// Valid ZooKeeper keys that are not modelled. Some exist only since 3.5 or 3.6.
const NOT_MODELLED: [&str; 39] = [
    "DigestAuthenticationProvider.superDigest",
    "X509AuthenticationProvider.superUser",
    "client.portUnification",
    "clientCnxnSocket",
    "clientPortListenBacklog",
    "commitLogCount",
    "connectToLearnerMasterLimit",
    "digest.enabled",
    "electionAlg",
    "enforce.auth.enabled",
    "flushDelay",
    "fsync.warningthresholdms",
    "globalOutstandingLimit",
    "jute.maxbuffer",
    "leaderServes",
    "localSessionsEnabled",
    "localSessionsUpgradingEnabled",
    "maxBatchSize",
    "maxCnxns",
    "observerMasterPort",
    "oraclePath",
    "portUnification",
    "preAllocSize",
    "quorum.cnxn.threads.size",
    "readonlymode.enabled",
    "reconfigEnabled",
    "requestThrottleLimit",
    "requireClientAuthScheme",
    "secureClientPort",
    "secureClientPortAddress",
    "serverCnxnFactory",
    "serverCnxnSocket",
    "sessionRequireClientSASLAuth",
    "skipACL",
    "snapSizeLimitInKb",
    "sslQuorum",
    "sslQuorumReloadCertFiles",
    "syncEnabled",
    "traceFile",
];

const NOT_MODELLED_PREFIXES: [&str; 11] = [
    "admin.",
    "authProvider.",
    "jaas",
    "jvm.",
    "kerberos.",
    "metricsProvider.",
    "multiAddress.",
    "nio",
    "quorum.",
    "sasl",
    "ssl.",
];

/// Whether `key` is a ZooKeeper setting that has no effect here.
pub(super) fn is_known_but_not_modelled(key: &str) -> bool {
    NOT_MODELLED.contains(&key)
        || NOT_MODELLED_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

/// The closest known key: one that differs only in case, or in at most two letters.
pub(super) fn closest_key(misspelt: &str) -> Option<&'static str> {
    let known = || MODELLED.iter().chain(NOT_MODELLED.iter()).copied();
    known()
        .find(|key| key.eq_ignore_ascii_case(misspelt))
        .or_else(|| known().find(|key| strsim::levenshtein(key, misspelt) <= 2))
}
