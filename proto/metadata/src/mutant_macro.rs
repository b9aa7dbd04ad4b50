//! The macro with which a pure crate declares its mutants.
//!
//! This module must not declare any itself. This crate's mutants are in `mutants`.

/// Declares a crate's `Mutant` enum, and the switch that selects one mutant for the whole process.
///
/// Each mutant names the rule that it breaks. `select` also accepts the mutants of the `metadata` crate.
#[macro_export]
macro_rules! define_mutants {
    ($($(#[$about:meta])* $fault:ident = $name:literal,)+) => {
        /// A rule that can be broken on purpose.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Mutant {
            $($(#[$about])* $fault,)+
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: &[Self] = &[$(Self::$fault),+];

            /// Returns the name that selects this mutant.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$fault => $name,)+
                }
            }
        }

        /// 0 for no mutant, otherwise its index in `Mutant::ALL` plus one.
        #[cfg(feature = "mutants")]
        static SELECTED: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);

        /// Enables a mutant of this crate or of `metadata` for the whole process. The shell calls this once, at
        /// startup. Returns false if the name is unknown.
        #[cfg(feature = "mutants")]
        #[must_use]
        pub fn select(name: &str) -> bool {
            let place = Mutant::ALL.iter().position(|mutant| mutant.name() == name);
            SELECTED.store(place.map_or(0, |at| at + 1), std::sync::atomic::Ordering::Relaxed);
            place.is_some() || $crate::mutants::select(name)
        }

        /// Disables the selected mutant.
        #[cfg(feature = "mutants")]
        pub fn deselect() {
            SELECTED.store(0, std::sync::atomic::Ordering::Relaxed);
        }

        /// Returns true if this mutant is enabled.
        #[must_use]
        pub(crate) fn is_selected(mutant: Mutant) -> bool {
            #[cfg(feature = "mutants")]
            return SELECTED.load(std::sync::atomic::Ordering::Relaxed) == mutant as usize + 1;
            #[cfg(not(feature = "mutants"))]
            {
                let _ = mutant;
                false
            }
        }
    };
}
