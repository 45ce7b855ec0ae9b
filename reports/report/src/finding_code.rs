//! The kinds of findings about a cluster's files.

use std::fmt;

use serde::{Serialize, Serializer};

/// Declares an enum whose variants users see as codes. List the variants in the order of the codes.
macro_rules! codes {
    ($(#[$doc:meta])* enum $name:ident; $($variant:ident = $code:literal,)+) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum $name {
            $(#[doc = $code] $variant,)+
        }

        impl $name {
            /// Every kind, in the order of the codes.
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            /// The code that users see.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $code,)+
                }
            }
        }
    };
}
pub(crate) use codes;

codes! {
    /// The kind of a finding. Users see its code, such as `Z01`, which `rehearsal explain`
    /// describes.
    enum FindingCode;
    UnusableFile = "F01",
    UnknownFileType = "F02",
    NoCluster = "F03",
    MixedModes = "F04",
    IncompleteFiles = "F05",
    OverlookedInput = "F06",
    UnsimulatedBroker = "F07",
    Assumption = "F08",
    UnknownValue = "F10",
    ListenersRequired = "K01",
    MissingVariable = "K02",
    RejectedVariable = "K03",
    BitnamiSettingRequired = "K04",
    SharedAdvertisedAddress = "K05",
    AdvertisedLocalhost = "K06",
    ContainerOnlyListener = "K07",
    UnreachableFromHost = "K08",
    InvalidListeners = "K09",
    DuplicateBrokerId = "K10",
    GeneratedBrokerId = "K11",
    SharedDataDirectory = "K12",
    EphemeralBrokerData = "K13",
    InternalTopicsImpossible = "K14",
    MinIsrTooHigh = "K15",
    SeveralKafkaClusters = "K16",
    OneZooKeeperListed = "K17",
    MisspeltSetting = "K18",
    RemovedSetting = "K19",
    TopicCreationFails = "K20",
    ForeignDisk = "K21",
    DefaultConfigDisabled = "K22",
    UnreplicatedTopics = "K23",
    UnreplicatedOffsets = "K24",
    WrongVoterList = "K25",
    UnreachableControllers = "K26",
    WrongClusterId = "K27",
    WeakVoterCount = "K28",
    CombinedMode = "K29",
    UnformattedStorage = "K30",
    ControllerSettingMissing = "K31",
    ContainerCannotRestart = "K32",
    VotersShareDomain = "K33",
    ReplicasShareDomain = "K34",
    DegradedCluster = "K35",
    UncleanElection = "K36",
    OneBootstrapServer = "K37",
    AuthorizerBlocksStartup = "K38",
    UndeclaredResource = "N01",
    NoSharedNetwork = "N02",
    UnknownHost = "N03",
    PublishedPortUsed = "N04",
    SharedPublishedPort = "N05",
    DependsOnDoesNotWait = "N06",
    NoRestartPolicy = "N07",
    ConflictingReplicas = "N08",
    ApproximatedKafka = "V01",
    ApproximatedZooKeeper = "V01",
    UnsupportedOption = "V02",
    MissingImage = "V03",
    NoZooKeeperSupport = "V04",
    InvalidYaml = "Y00",
    TabIndentation = "Y01",
    Placeholder = "Y02",
    MisplacedKey = "Y03",
    DuplicateKey = "Y04",
    UnexpectedYamlType = "Y05",
    UnsetVariable = "Y06",
    ImageIgnoresVariables = "Z01",
    SeparateEnsembles = "Z02",
    OneServerEntry = "Z03",
    UnusableServerAddress = "Z04",
    WrongServerId = "Z05",
    NoClientPort = "Z06",
    InvalidServerList = "Z07",
    IgnoredZooKeeperKey = "Z08",
    EvenEnsemble = "Z09",
    DefaultTickTime = "Z10",
    MissingQuorumLimits = "Z11",
    EphemeralZooKeeperData = "Z12",
    DifferentServerLists = "Z14",
    NoForceSync = "Z15",
}

impl FindingCode {
    /// Whether the finding says that a version is assumed, or simulated as another.
    pub fn is_approximated_version(self) -> bool {
        matches!(self, Self::ApproximatedKafka | Self::ApproximatedZooKeeper)
    }
}

impl fmt::Display for FindingCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Serialize for FindingCode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}
