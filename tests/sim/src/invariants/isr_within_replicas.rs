//! The leader is in the ISR, and every ISR member is a replica.

use super::Invariant;
use crate::observation::Observation;

/// Checks each committed image independently.
#[derive(Default)]
pub struct IsrWithinReplicas;

impl Invariant for IsrWithinReplicas {
    fn name(&self) -> &'static str {
        "the leader and the ISR are replicas"
    }

    fn source(&self) -> &'static str {
        "R3.14, R3.17"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Committed { image, .. } = observation else {
            return Ok(());
        };
        for topic in image.topics.values() {
            for (index, state) in &topic.partitions {
                let outside = state.isr.iter().find(|member| !state.replicas.contains(member));
                if let Some(member) = outside {
                    return Err(format!(
                        "{}-{index}: {member} is in the ISR, but not a replica",
                        topic.name
                    ));
                }
                if state.leader.is_some_and(|leader| !state.isr.contains(&leader)) {
                    return Err(format!(
                        "{}-{index}: the leader is not in the ISR: {state:?}",
                        topic.name
                    ));
                }
            }
        }
        Ok(())
    }
}
