//! A replica whose log directory failed does not lead and is in no ISR, except as the last member while ELR is
//! disabled.

use ids::BrokerId;

use super::Invariant;
use crate::observation::Observation;

/// Checks each committed image independently.
#[derive(Default)]
pub struct OfflineNotInIsr;

impl Invariant for OfflineNotInIsr {
    fn name(&self) -> &'static str {
        "no offline replica is in an ISR"
    }

    fn source(&self) -> &'static str {
        "R1.29, R3.82"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Committed { image, .. } = observation else {
            return Ok(());
        };
        let keeps_last = image.feature_level("eligible.leader.replicas.version") == 0;
        for topic in image.topics.values() {
            for (index, state) in &topic.partitions {
                let is_offline =
                    |id: &BrokerId| image.brokers.contains_key(id) && !image.is_replica_online(state, *id);
                let Some(member) = state.isr.iter().find(|member| is_offline(member)) else {
                    continue;
                };
                let is_last = state.isr.len() == 1 && state.leader.is_none();
                if !(keeps_last && is_last) {
                    return Err(format!(
                        "{}-{index}: the directory of broker {member} failed, and it is in the ISR",
                        topic.name
                    ));
                }
            }
        }
        Ok(())
    }
}
