//! The invariant trait: it receives every observation and reports violations.

use crate::observation::Observation;

/// A property that must always hold, checked against each observation in order.
pub trait Invariant {
    /// Returns the name used in reports.
    fn name(&self) -> &'static str;

    /// Returns the rule or document that promises the property.
    fn source(&self) -> &'static str;

    /// Returns true if allowing an unclean election waives the property.
    fn is_void_after_unclean_election(&self) -> bool {
        false
    }

    /// Returns true if the property cannot hold once an operator has had a mirror discard a partition's records.
    fn is_void_after_recopy(&self) -> bool {
        self.is_void_after_unclean_election()
    }

    /// Checks the next observation.
    ///
    /// # Errors
    /// A description of the violation.
    fn observe(&mut self, observation: &Observation) -> Result<(), String>;
}
