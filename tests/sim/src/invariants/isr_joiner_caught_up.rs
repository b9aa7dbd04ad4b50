//! A replica that joins the ISR has every committed record and every record from before the current leader epoch.

use super::Invariant;
use crate::observation::Observation;

/// Checks each proposal independently.
#[derive(Default)]
pub struct IsrJoinerCaughtUp;

impl Invariant for IsrJoinerCaughtUp {
    fn name(&self) -> &'static str {
        "a replica that joins the ISR has all committed records"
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
