//! Injected bugs: deliberate bugs that a scenario enables to show that an invariant can be
//! violated.
//!
//! A crate lists its injected bugs with [`declare_defects!`](crate::declare_defects). Each bug is a
//! [`defect!`](crate::defect!) statement next to the correct code, which never depends on it.

/// An injected bug: a variant of an enum declared with
/// [`declare_defects!`](crate::declare_defects).
pub trait Defect: Copy + 'static {
    /// All variants, in declaration order.
    const ALL: &'static [Self];

    /// The index of this variant in [`Self::ALL`].
    fn index(self) -> u8;

    /// A description of the faulty behaviour.
    fn description(self) -> &'static str;

    /// The upstream ticket, such as `kafka-1382`, if the bug existed in a released version.
    fn ticket(self) -> Option<&'static str>;
}

/// A bit set of injected bugs from one enum, indexed by variant.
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

/// Declares a crate's `InjectedBug` enum. A variant's doc comment becomes its
/// [`Defect::description`]. Scenarios refer to a variant by its name in kebab case, or by the
/// ticket after `=`.
#[macro_export]
macro_rules! declare_defects {
    ($($(#[doc = $line:literal])+ $name:ident $(= $ticket:literal)?,)+) => {
        /// A bug that a scenario can enable with `injected-bugs`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[derive(::serde::Serialize, ::serde::Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum InjectedBug {
            $($(#[doc = $line])+ $(#[serde(rename = $ticket)])? $name,)+
        }

        impl $crate::Defect for InjectedBug {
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

/// A statement that runs only if the named bug is injected and the optional condition holds.
///
/// ```text
/// let mut max_lag = self.config.replica_lag_max;
/// defect!(cx, ShrinksIsrEarly => max_lag = max_lag.divided_by(2));
/// defect!(self.config.mechanisms, ElectsNoLeader if strategy == OFFLINE => return None);
/// ```
/// The first argument holds the set of injected bugs: either the node's mechanisms or its
/// [`Context`](crate::Context). The name is a variant of `crate::defect::InjectedBug`, or of
/// another crate's enum if written as `kraft::Name`.
///
/// `--cfg without_defects` compiles out all these statements. The remaining code must compile
/// without dead code warnings.
#[macro_export]
#[expect(clippy::crate_in_macro_def, reason = "each crate declares its own injected bugs")]
macro_rules! defect {
    ($source:expr, $owner:ident :: $name:ident $(if $condition:expr)? => $effect:expr) => {
        #[cfg(not(without_defects))]
        if $source.has_defect($owner::defect::InjectedBug::$name) $(&& $condition)? {
            $effect;
        }
    };
    ($source:expr, $name:ident $(if $condition:expr)? => $effect:expr) => {
        $crate::defect!($source, crate::$name $(if $condition)? => $effect);
    };
}
