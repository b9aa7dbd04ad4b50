//! Who joins an in-sync set holds everything that is committed, and everything from before the leadership.

use super::Invariant;
use crate::observation::Observation;

/// Looks at each wish by itself.
#[derive(Default)]
pub struct IsrJoinerCaughtUp;

impl Invariant for IsrJoinerCaughtUp {
    fn name(&self) -> &'static str {
        "who joins holds what is committed"
    }

    fn source(&self) -> &'static str {
        "F-31"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::IsrExpansion {
            by,
            partition,
            follower,
            log_end,
            high_watermark,
            epoch_start,
        } = observation
        else {
            return Ok(());
        };
        let required = high_watermark.max(epoch_start);
        match log_end {
            Some(end) if required <= end => Ok(()),
            _ => Err(format!(
                "{by:?} {partition}: broker {follower} would join with {log_end:?} of {required}"
            )),
        }
    }
}
