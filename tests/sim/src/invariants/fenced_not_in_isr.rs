//! A fenced broker is in no ISR, except as the last member while ELR is disabled.

use ids::BrokerId;

use super::Invariant;
use crate::observation::Observation;

/// Checks each committed image independently.
#[derive(Default)]
pub struct FencedNotInIsr;

impl Invariant for FencedNotInIsr {
    fn name(&self) -> &'static str {
        "no fenced broker is in an ISR"
    }

    fn source(&self) -> &'static str {
        "R1.34, R3.17"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Committed { image, .. } = observation else {
            return Ok(());
        };
        let keeps_last = image.feature_level("eligible.leader.replicas.version") == 0;
        let is_fenced = |broker: &BrokerId| image.brokers.get(broker).is_none_or(|existing| existing.fenced);
        for topic in image.topics.values() {
            for (index, state) in &topic.partitions {
                let Some(member) = state.isr.iter().find(|member| is_fenced(member)) else {
                    continue;
                };
                let is_last = state.isr.len() == 1 && state.leader.is_none();
                if !(keeps_last && is_last) {
                    return Err(format!(
                        "{}-{index}: broker {member} is fenced and in the ISR",
                        topic.name
                    ));
                }
            }
        }
        Ok(())
    }
}
