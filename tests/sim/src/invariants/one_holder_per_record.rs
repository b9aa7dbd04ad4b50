//! A leader gives a record to a worker only if no other worker's lock on it is still valid. A lock ends with its duration,
//! an acknowledgement, the holder's session, or the leader's epoch.

use std::collections::BTreeMap;
use std::time::Duration;

use groups_core::MemberId;
use ids::{Offset, PartitionId};
use rangemap::RangeMap;

use super::Invariant;
use crate::observation::Observation;
use crate::share_event::{LockScope, ShareEvent};

/// Tracks the end of each member's locks.
#[derive(Default)]
pub struct OneHolderPerRecord(
    BTreeMap<(PartitionId, LockScope), BTreeMap<MemberId, RangeMap<Offset, Duration>>>,
);

impl Invariant for OneHolderPerRecord {
    fn name(&self) -> &'static str {
        "one holder per record"
    }

    fn source(&self) -> &'static str {
        "H-3, H-4"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Share(event) = observation else {
            return Ok(());
        };
        match event {
            ShareEvent::Locked {
                scope,
                member,
                records: (partition, offsets),
                during,
            } => {
                let holders = self.0.entry((*partition, *scope)).or_default();
                for (other, locks) in holders.iter().filter(|(other, _)| *other != member) {
                    if let Some((held, until)) = locks
                        .overlapping(offsets)
                        .find(|(_, until)| during.start < **until)
                    {
                        return Err(format!(
                            "{partition}: {member} gets {offsets:?}, but {other} holds {held:?} until {until:?}"
                        ));
                    }
                }
                holders
                    .entry(member.clone())
                    .or_default()
                    .insert(offsets.clone(), during.end);
            }
            ShareEvent::Unlocked {
                scope,
                member,
                records: (partition, offsets),
            } => {
                let holders = self.0.entry((*partition, *scope)).or_default();
                holders.entry(member.clone()).or_default().remove(offsets.clone());
            }
            ShareEvent::SessionClosed(broker, member) => {
                for (_, holders) in self.0.iter_mut().filter(|((_, scope), _)| scope.0 == *broker) {
                    holders.remove(member);
                }
            }
            _ => {}
        }
        Ok(())
    }
}
