//! Within the guarantee of `acks=all`, the list of losses names no offset as lost.

use super::Invariant;
use crate::observation::Observation;

/// Checks each committed image independently.
#[derive(Default)]
pub struct NoFalseLoss;

impl Invariant for NoFalseLoss {
    fn name(&self) -> &'static str {
        "no loss is listed within the guarantee"
    }

    fn source(&self) -> &'static str {
        "recovery.md, unacknowledged losses"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        // A later event than the commit, at which the world learns of an unclean election.
        let (Observation::Published { image, .. } | Observation::Converged { image, .. }) = observation
        else {
            return Ok(());
        };
        match image.losses.iter().find(|(_, loss)| loss.records > 0) {
            Some((scope, loss)) => Err(format!("{scope:?} is listed with {loss:?}")),
            None => Ok(()),
        }
    }
}
