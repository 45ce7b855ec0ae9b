//! The codes of diagnostics about scenarios and cluster files. A code never changes its meaning.

use std::fmt;

use crate::finding_code::{FindingCode, codes};

codes! {
    /// The kind of an error or warning about a scenario: `E00` syntax, `E01` keys and values, `E02`
    /// expressions in strings, `E03` names, `E04` combinations of keys, `E05` times and
    /// expectations, `W06` scenarios that are valid but probably not what was intended.
    enum ScenarioCode;
    InvalidToml = "E0001",
    UnknownKey = "E0101",
    MissingKey = "E0102",
    WrongType = "E0103",
    InvalidDuration = "E0104",
    OutOfRange = "E0105",
    InvalidValue = "E0106",
    UnsupportedVersion = "E0107",
    UnknownConfig = "E0108",
    InvalidConfigValue = "E0109",
    InvalidZnodePath = "E0110",
    InvalidRate = "E0111",
    InvalidAddress = "E0112",
    MaxBelowMin = "E0113",
    InvalidClient = "E0114",
    InvalidAssignment = "E0115",
    EmptyList = "E0116",
    InvalidPartition = "E0117",
    InvalidSelector = "E0201",
    InvalidCondition = "E0202",
    InvalidOperation = "E0203",
    InvalidTime = "E0204",
    UnknownRole = "E0205",
    UnknownState = "E0206",
    NestedTooDeeply = "E0207",
    UnexpectedCharacter = "E0208",
    UnknownNode = "E0301",
    UnknownStep = "E0302",
    UnknownClient = "E0303",
    UnknownHost = "E0304",
    InvalidName = "E0305",
    TooFewNodes = "E0306",
    UnknownTopic = "E0307",
    DuplicateName = "E0309",
    UnknownPartition = "E0310",
    NoBrokers = "E0311",
    NotABroker = "E0312",
    NoVictims = "E0313",
    WrongWorkload = "E0314",
    NoSession = "E0315",
    NodeOnTwoHosts = "E0316",
    UnknownBroker = "E0317",
    TooManyReplicas = "E0318",
    UnavailableFeature = "E0319",
    NoTrigger = "E0401",
    UnknownAction = "E0402",
    ExclusiveKeys = "E0403",
    CannotBeUndone = "E0404",
    TwoTriggers = "E0405",
    NoWorkload = "E0406",
    TwoWorkloads = "E0407",
    ConflictingValues = "E0408",
    StepAfterEnd = "E0501",
    ReversedWindow = "E0502",
    CircularTimes = "E0503",
    QuorumNeverRestored = "E0504",
    ExpectationAfterEnd = "E0505",
    ReversedOutage = "E0506",
    ReversedDurations = "E0507",
    NeverTrue = "W0601",
    AlwaysMet = "W0602",
    NothingToUndo = "W0603",
    VictimsOfLaterStep = "W0604",
    TopicNotCreated = "W0605",
    TopicCreatedTooLate = "W0606",
    UnknownCoveragePoint = "W0607",
    MinIsrAboveReplicas = "W0608",
    IgnoredInMode = "W0610",
    UnsimulatedFeature = "W0611",
    IneffectiveRack = "W0612",
    RunsCommands = "W0613",
}

/// The kind of a diagnostic. Users see its code, which `rehearsal explain` describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiagnosticCode {
    /// An error or warning about a scenario, such as `E0301`.
    Scenario(ScenarioCode),
    /// A finding about a cluster's files, such as `Y01`.
    Cluster(FindingCode),
}

impl DiagnosticCode {
    /// Every kind, starting with those about scenarios.
    pub fn all() -> impl Iterator<Item = Self> {
        let cluster = FindingCode::ALL.iter().copied().map(Self::Cluster);
        ScenarioCode::ALL.iter().copied().map(Self::Scenario).chain(cluster)
    }

    /// The code that users see.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Scenario(code) => code.as_str(),
            Self::Cluster(code) => code.as_str(),
        }
    }
}

impl From<ScenarioCode> for DiagnosticCode {
    fn from(code: ScenarioCode) -> Self {
        Self::Scenario(code)
    }
}

impl From<FindingCode> for DiagnosticCode {
    fn from(code: FindingCode) -> Self {
        Self::Cluster(code)
    }
}

/// Lets a test name the code that it sees in the output: `assert_eq!(error.code, "E0301")`.
impl PartialEq<&str> for DiagnosticCode {
    fn eq(&self, code: &&str) -> bool {
        self.as_str() == *code
    }
}

impl fmt::Display for DiagnosticCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
