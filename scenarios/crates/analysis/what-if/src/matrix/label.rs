//! The labels that introduce the lines of a fault-tolerance report.

use report::style::Paint;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Label {
    AlreadyDown,
    Survives,
    NoTolerance,
    ByTopic,
    AtRisk,
    Unknown,
    FixFirst,
    Network,
    Overload,
    Disks,
    DiskFull,
    Before,
    After,
    Better,
    Worse,
    Known,
    Inconclusive,
    Warning,
    Assumption,
    NotSimulated,
    Pods,
    Setup,
    Method,
    /// An example of a cell, in the legend.
    Example(&'static str),
}

impl Label {
    pub fn text(self) -> &'static str {
        match self {
            Self::AlreadyDown => "Already down",
            Self::Survives => "Survives",
            Self::NoTolerance => "No tolerance",
            Self::ByTopic => "By topic",
            Self::AtRisk => "At risk",
            Self::Unknown => "Unknown",
            Self::FixFirst => "Fix first",
            Self::Network => "network",
            Self::Overload => "OVERLOAD",
            Self::Disks => "disks",
            Self::DiskFull => "DISK FULL",
            Self::Before => "before",
            Self::After => "after",
            Self::Better => "better",
            Self::Worse => "worse",
            Self::Known => "known",
            Self::Inconclusive => "inconclusive",
            Self::Warning => "warning",
            Self::Assumption => "assumption",
            Self::NotSimulated => "not simulated",
            Self::Pods => "pods",
            Self::Setup => "setup",
            Self::Method => "method",
            Self::Example(cell) => cell,
        }
    }

    /// Whether backticks in the line mark options and settings. In the other lines, they can only
    /// be part of a user's name for something, such as a rack.
    pub fn has_code(self) -> bool {
        use Label::*;
        matches!(
            self,
            FixFirst | Unknown | Disks | Inconclusive | Warning | Assumption | NotSimulated | Pods
        )
    }

    pub fn paint(self) -> Paint {
        match self {
            Self::Survives | Self::ByTopic | Self::After | Self::Better => Paint::Success,
            Self::NoTolerance
            | Self::AtRisk
            | Self::AlreadyDown
            | Self::Before
            | Self::Worse
            | Self::Inconclusive
            | Self::Overload
            | Self::DiskFull => Paint::Failure,
            Self::Unknown | Self::Warning => Paint::Warning,
            Self::Assumption | Self::NotSimulated | Self::Pods | Self::Setup | Self::Method => {
                Paint::Dim
            }
            Self::FixFirst | Self::Network | Self::Disks | Self::Known | Self::Example(_) => {
                Paint::Bold
            }
        }
    }
}
