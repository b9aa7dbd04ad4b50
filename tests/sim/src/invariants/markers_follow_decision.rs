//! A transaction coordinator sends markers only after its Prepare record is committed. Otherwise its successor could
//! decide the opposite, after some partitions have already ended the transaction.
//!
//! The check ends once a replica's committed records are unreadable, because the Prepare record may be among them.

use std::collections::BTreeSet;

use super::Invariant;
use crate::observation::{Observation, TxnDecision};

/// Tracks every committed Prepare record.
#[derive(Default)]
pub struct MarkersFollowDecision {
    committed: BTreeSet<TxnDecision>,
    is_incomplete: bool,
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
            Observation::DecisionsUnreadable => self.is_incomplete = true,
            Observation::MarkersSent { by, decision }
                if !self.is_incomplete && !self.committed.contains(&decision) =>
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
