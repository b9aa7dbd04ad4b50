//! Time in the core: it is passed in from outside and only compared.

use ids::Moment;

use crate::refusal::Refusal;

/// Both clocks of a node, read together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The monotonic time, which decisions use.
    pub at: Moment,
    /// Milliseconds since 1970, used only for provenance.
    pub wall_time_ms: i64,
}

/// Rejects a request whose timeout is zero or negative (R0.4).
pub(crate) fn check_timeout(timeout_ms: i32) -> Result<(), Refusal> {
    if timeout_ms <= 0 {
        return Err(Refusal::TimedOut { timeout_ms });
    }
    Ok(())
}
