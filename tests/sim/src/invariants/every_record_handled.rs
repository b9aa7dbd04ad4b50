//! The share group skips no record. Each is accepted, or else it is rejected or runs out of attempts, and then it is in
//! the dead-letter topic if there is one. Aborted records and control batches are never delivered.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};
use rangemap::RangeSet;
use share_groups_core::AcknowledgeType;

use super::Invariant;
use crate::observation::Observation;
use crate::share_event::{Records, ShareEvent};

/// Tracks what has happened to the records of each partition.
#[derive(Default)]
pub struct EveryRecordHandled(BTreeMap<PartitionId, History>);

#[derive(Default)]
struct History {
    delivered: RangeSet<Offset>,
    accepted: RangeSet<Offset>,
    given_up: RangeSet<Offset>,
    dead_lettered: RangeSet<Offset>,
}

impl EveryRecordHandled {
    fn add(
        &mut self,
        (partition, offsets): &Records,
        set: impl FnOnce(&mut History) -> &mut RangeSet<Offset>,
    ) {
        set(self.0.entry(*partition).or_default()).insert(offsets.clone());
    }

    fn check(
        &mut self,
        (partition, offsets): &Records,
        is_deliverable: bool,
        has_dead_letter_topic: bool,
    ) -> Result<(), String> {
        let history = self.0.entry(*partition).or_default();
        if !is_deliverable {
            return if history.delivered.overlaps(offsets) {
                Err(format!(
                    "{partition}: {offsets:?} is aborted or a control batch, and was delivered"
                ))
            } else {
                Ok(())
            };
        }
        let ends = if has_dead_letter_topic {
            &history.dead_lettered
        } else {
            &history.given_up
        };
        let mut unaccepted = history.accepted.gaps(offsets);
        match unaccepted.find_map(|rest| ends.gaps(&rest).next()) {
            Some(skipped) => Err(format!(
                "{partition}: {skipped:?} was neither accepted nor archived for a reason"
            )),
            None => Ok(()),
        }
    }
}

impl Invariant for EveryRecordHandled {
    fn name(&self) -> &'static str {
        "every record of a share group is handled"
    }

    fn source(&self) -> &'static str {
        "H-10, H-11, H-14"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Share(event) = observation else {
            return Ok(());
        };
        match event {
            ShareEvent::Delivered { records, .. } => self.add(records, |state| &mut state.delivered),
            ShareEvent::Submitted(records, AcknowledgeType::Accept) => {
                self.add(records, |state| &mut state.accepted)
            }
            ShareEvent::Submitted(records, AcknowledgeType::Reject) | ShareEvent::LastAttempt(records) => {
                self.add(records, |state| &mut state.given_up);
            }
            ShareEvent::DeadLettered(records) => self.add(records, |state| &mut state.dead_lettered),
            ShareEvent::Drained {
                records,
                is_deliverable,
                has_dead_letter_topic,
            } => {
                return self.check(records, *is_deliverable, *has_dead_letter_topic);
            }
            _ => {}
        }
        Ok(())
    }
}
