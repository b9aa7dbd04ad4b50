//! Once a worker knows that its accept or reject has succeeded, no later request of any worker gets the record.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Offset, PartitionId};
use rangemap::RangeMap;

use super::Invariant;
use crate::observation::Observation;
use crate::share_event::ShareEvent;

/// Tracks when each record was first confirmed.
#[derive(Default)]
pub struct AcceptedNotRedelivered(BTreeMap<PartitionId, RangeMap<Offset, Duration>>);

impl Invariant for AcceptedNotRedelivered {
    fn name(&self) -> &'static str {
        "a confirmed record is not delivered again"
    }

    fn source(&self) -> &'static str {
        "H-12"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Share(event) = observation else {
            return Ok(());
        };
        match event {
            ShareEvent::Confirmed((partition, offsets), at) => {
                let confirmed = self.0.entry(*partition).or_default();
                let new: Vec<_> = confirmed.gaps(offsets).map(|offsets| (offsets, *at)).collect();
                confirmed.extend(new);
            }
            ShareEvent::Delivered {
                records: (partition, offsets),
                requested_at,
            } => {
                let mut confirmed = self.0.entry(*partition).or_default().overlapping(offsets);
                if let Some((earlier, at)) = confirmed.find(|(_, at)| *at <= requested_at) {
                    return Err(format!(
                        "{partition}: a request at {requested_at:?} gets {offsets:?}, but {earlier:?} was confirmed at {at:?}"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
