//! A leader's high watermark never advances while its ISR is below the effective minimum.

use super::Invariant;
use crate::observation::Observation;

/// Checks each advance independently.
#[derive(Default)]
pub struct MinIsrEnforced;

impl Invariant for MinIsrEnforced {
    fn name(&self) -> &'static str {
        "no high watermark advances below min.insync.replicas"
    }

    fn source(&self) -> &'static str {
        "F-35"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::HighWatermarkMoved {
                by,
                partition,
                to,
                isr: Some((in_sync, required)),
            } if in_sync < required => Err(format!(
                "{by:?} {partition}: to {to} with {in_sync} of {required} in-sync replicas"
            )),
            _ => Ok(()),
        }
    }
}
