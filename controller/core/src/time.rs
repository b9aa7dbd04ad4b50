//! Time as the core sees it: given from outside, only ever compared.

use ids::Moment;

use crate::refusal::Refusal;

/// Both clocks of a node, read together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The monotone one, which decides.
    pub at: Moment,
    /// Milliseconds since 1970, which only goes into provenance.
    pub wall_time_ms: i64,
}

/// Whether a request that may take so long has any time at all (R0.4).
pub(crate) fn check_timeout(timeout_ms: i32) -> Result<(), Refusal> {
    if timeout_ms <= 0 {
        return Err(Refusal::TimedOut { timeout_ms });
    }
    Ok(())
}
