//! A replica's high watermark never decreases, unless its log was truncated below it, or was reassigned away and back.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};

use super::Invariant;
use crate::observation::{Incarnation, Observation};

/// Tracks the high watermark of each replica of each process.
#[derive(Default)]
pub struct HighWatermarkMonotonic(BTreeMap<(Incarnation, PartitionId), Offset>);

impl Invariant for HighWatermarkMonotonic {
    fn name(&self) -> &'static str {
        "high watermarks never decrease"
    }

    fn source(&self) -> &'static str {
        "F-34, F-25"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::HighWatermarkMoved {
                by, partition, to, ..
            } => match self.0.insert((*by, *partition), *to) {
                Some(before) if *to < before => Err(format!("{by:?} {partition}: from {before} to {to}")),
                _ => Ok(()),
            },
            Observation::Truncated { by, partition, to }
            | Observation::Opened {
                by,
                partition,
                log_end: to,
                ..
            } => {
                if let Some(existing) = self.0.get_mut(&(*by, *partition)) {
                    *existing = (*existing).min(*to);
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
