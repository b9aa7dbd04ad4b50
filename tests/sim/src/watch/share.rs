//! Observes the locks of the share group's records, and its dead letters.

use std::ops::Range;

use broker_metrics::LockChange;
use groups_core::MemberId;
use ids::{LeaderEpoch, Offset, PartitionId, PartitionIndex};
use share_groups_core::{AcknowledgeType, Acknowledgement};
use wire::batch::Batch;

use super::watcher::Watcher;
use crate::coverage::Mark;
use crate::observation::Observation;
use crate::share_event::ShareEvent;

impl Watcher {
    pub(super) fn on_lock_change(
        &self,
        partition: PartitionId,
        epoch: LeaderEpoch,
        member: &MemberId,
        change: LockChange<'_>,
    ) {
        let delivery = self
            .plan
            .share_group()
            .expect("only a share group has locks")
            .delivery;
        let incarnation = self.ports.incarnation;
        let scope = (incarnation.broker, incarnation.boot, epoch);
        let now = self.ports.now();
        let lock = |offsets: Range<Offset>| {
            if !offsets.is_empty() {
                let during = now..now + delivery.lock_duration;
                self.report(ShareEvent::Locked {
                    scope,
                    member: member.clone(),
                    records: (partition, offsets),
                    during,
                });
            }
        };
        let unlock = |offsets| {
            self.report(ShareEvent::Unlocked {
                scope,
                member: member.clone(),
                records: (partition, offsets),
            })
        };
        match change {
            LockChange::Acquired(acquired) => {
                for records in acquired {
                    lock(records.offsets.clone());
                    if records.delivery_count > 1 {
                        self.ports.mark(Mark::ShareRedelivered);
                    }
                    if records.delivery_count >= delivery.delivery_count_limit {
                        self.report(ShareEvent::LastAttempt((partition, records.offsets.clone())));
                    }
                }
            }
            LockChange::Acknowledged(acknowledgements, state) => {
                for Acknowledgement { offsets, kind } in acknowledgements {
                    if *kind == AcknowledgeType::Renew {
                        // A renewal below the start offset succeeds and locks nothing.
                        lock(offsets.start.max(state.in_flight_offsets().start)..offsets.end);
                    } else {
                        unlock(offsets.clone());
                    }
                }
            }
            LockChange::Released => {
                self.report(ShareEvent::SessionClosed(incarnation.broker, member.clone()))
            }
        }
    }

    /// Reports the records that a committed batch of the dead-letter topic names in its headers.
    pub(super) fn report_dead_letters(&self, batch: &Batch) {
        let Ok(body) = batch.check().and_then(|()| batch.body(usize::MAX)) else {
            return;
        };
        let image = self.image();
        for record in batch.records(&body).flatten() {
            let mut texts = record
                .headers
                .map(|header| String::from_utf8_lossy(header.value.unwrap_or_default()));
            let mut next = || {
                texts
                    .next()
                    .expect("a dead letter names its topic, partition and offset first")
            };
            let topic = image.topic_by_name(&next());
            let index = PartitionIndex(next().parse().expect("the partition is a number"));
            let offset = Offset(next().parse().expect("the offset is a number"));
            if let Some(topic) = topic {
                self.ports.mark(Mark::DeadLetterWritten);
                self.report(ShareEvent::DeadLettered((
                    PartitionId {
                        topic: topic.id,
                        index,
                    },
                    offset..offset.next(),
                )));
            }
        }
    }

    fn report(&self, event: ShareEvent) {
        self.ports.observe(Observation::Share(event));
    }
}
