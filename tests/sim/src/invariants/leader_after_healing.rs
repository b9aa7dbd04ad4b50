//! Once everything has healed, no partition is without a leader while a replica that may lead is alive.

use super::Invariant;
use crate::observation::Observation;

/// Checks the final state.
#[derive(Default)]
pub struct LeaderAfterHealing;

impl Invariant for LeaderAfterHealing {
    fn name(&self) -> &'static str {
        "no partition leaderless while an eligible live replica exists"
    }

    fn source(&self) -> &'static str {
        "R3.70, R1.26"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Converged { live, image, .. } = observation else {
            return Ok(());
        };
        for topic in image.topics.values() {
            for (index, state) in topic
                .partitions
                .iter()
                .filter(|(_, state)| state.leader.is_none())
            {
                let mut candidates = state
                    .isr
                    .iter()
                    .chain(&state.elr)
                    .chain(&state.last_known_elr)
                    .chain(&state.last_known_leader);
                if let Some(candidate) = candidates.find(|candidate| live.contains(candidate)) {
                    return Err(format!(
                        "{}-{index}: broker {candidate} could lead: {state:?}",
                        topic.name
                    ));
                }
            }
        }
        Ok(())
    }
}
