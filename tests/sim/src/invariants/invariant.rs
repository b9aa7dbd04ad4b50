//! What an invariant is: it hears everything that happens, and says what breaks it.

use crate::observation::Observation;

/// Something that must hold. It takes in every fact, in order, and says how the newest one breaks it.
pub trait Invariant {
    /// Its name in reports.
    fn name(&self) -> &'static str;

    /// Where it is promised.
    fn source(&self) -> &'static str;

    /// Whether an operator gives it up by allowing an unclean election.
    fn is_void_after_unclean_election(&self) -> bool {
        false
    }

    /// Takes in a fact.
    ///
    /// # Errors
    /// How the fact breaks it, in words.
    fn observe(&mut self, observation: &Observation) -> Result<(), String>;
}
