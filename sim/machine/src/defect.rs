//! Injected defects: bugs that a scenario switches on, to show that a check can fail.
//!
//! A crate lists its defects with [`declare_defects!`](crate::declare_defects). In its code, each
//! one is a [`defect!`](crate::defect!) statement beside the right code, which never depends on it.

/// A variant of an enum that [`declare_defects!`](crate::declare_defects) has declared.
pub trait Defect: Copy + 'static {
    /// All variants, in the order of their declaration.
    const ALL: &'static [Self];

    /// Its position in [`Self::ALL`].
    fn index(self) -> u8;

    /// What goes wrong.
    fn description(self) -> &'static str;

    /// The ticket of the bug, if a released version had it: `kafka-1382`.
    fn ticket(self) -> Option<&'static str>;
}

/// Defects of one enum, by their indexes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DefectSet([u64; 4]);

impl DefectSet {
    pub fn insert(&mut self, defect: impl Defect) {
        self.0[usize::from(defect.index() / 64)] |= 1 << (defect.index() % 64);
    }

    pub fn is_empty(&self) -> bool {
        self.0 == [0; 4]
    }

    #[inline]
    pub fn contains(&self, defect: impl Defect) -> bool {
        self.0[usize::from(defect.index() / 64)] & (1 << (defect.index() % 64)) != 0
    }
}

/// Declares the enum `InjectedDefect` of a crate. The documentation of a variant becomes its
/// [`Defect::description`]. Scenarios name it in kebab case, or by the ticket after `=`.
#[macro_export]
macro_rules! declare_defects {
    ($($(#[doc = $line:literal])+ $name:ident $(= $ticket:literal)?,)+) => {
        /// A bug that a scenario can switch on with `injected-defects`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[derive(::serde::Serialize, ::serde::Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum InjectedDefect {
            $($(#[doc = $line])+ $(#[serde(rename = $ticket)])? $name,)+
        }

        impl $crate::Defect for InjectedDefect {
            const ALL: &'static [Self] = &[$(Self::$name),+];

            #[inline]
            fn index(self) -> u8 {
                const { assert!(Self::ALL.len() <= 256) };
                self as u8
            }

            fn description(self) -> &'static str {
                match self {
                    $(Self::$name => concat!($($line),+).trim_start(),)+
                }
            }

            fn ticket(self) -> Option<&'static str> {
                match self {
                    $($(Self::$name => Some($ticket),)?)+
                    _ => None,
                }
            }
        }
    };
}

/// A statement that is executed only if a defect is injected, and its condition holds.
///
/// ```text
/// let mut max_lag = self.config.replica_lag_max;
/// defect!(cx, ShrinksIsrEarly => max_lag = max_lag.divided_by(2));
/// defect!(self.config.mechanisms, ElectsNoLeader if strategy == OFFLINE => return None);
/// ```
/// The first argument knows what is injected: the node's mechanisms, or its
/// [`Context`](crate::Context). The name is a variant of `crate::defect::InjectedDefect`, or of
/// another crate's if it is written as `kraft::Name`.
///
/// With `--cfg without_defects` all these statements are left out. What remains must compile
/// without dead code.
#[macro_export]
#[expect(clippy::crate_in_macro_def, reason = "each crate has its own defects")]
macro_rules! defect {
    ($source:expr, $owner:ident :: $name:ident $(if $condition:expr)? => $effect:expr) => {
        #[cfg(not(without_defects))]
        if $source.has_defect($owner::defect::InjectedDefect::$name) $(&& $condition)? {
            $effect;
        }
    };
    ($source:expr, $name:ident $(if $condition:expr)? => $effect:expr) => {
        $crate::defect!($source, crate::$name $(if $condition)? => $effect);
    };
}
