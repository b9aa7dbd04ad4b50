//! A transaction coordinator sends markers only after its Prepare record is committed. Otherwise its successor could
//! decide the opposite, after some partitions have already ended the transaction.

use std::collections::BTreeSet;

use super::Invariant;
use crate::observation::{Observation, TxnDecision};

/// Tracks every committed Prepare record.
#[derive(Default)]
pub struct MarkersFollowDecision {
    committed: BTreeSet<TxnDecision>,
    /// A Prepare record may then have been committed that the checkers could not read.
    has_seen_corruption: bool,
}

impl Invariant for MarkersFollowDecision {
    fn name(&self) -> &'static str {
        "markers follow a committed decision"
    }

    fn source(&self) -> &'static str {
        "T-25, T-34"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match *observation {
            Observation::DecisionCommitted(decision) => {
                self.committed.insert(decision);
            }
            Observation::CorruptBatch { .. } | Observation::Unreadable { .. } => {
                self.has_seen_corruption = true;
            }
            Observation::MarkersSent { by, decision }
                if !self.has_seen_corruption && !self.committed.contains(&decision) =>
            {
                return Err(format!(
                    "{by:?} sends the markers of {decision:?}, but no replica has committed its Prepare record"
                ));
            }
            _ => {}
        }
        Ok(())
    }
}
