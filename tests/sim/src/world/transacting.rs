//! The clients of transactions, and when they have come to rest.

use std::time::Duration;

use ids::{BrokerId, PartitionId};
use metadata::image::Image;

use super::{Slot, World};
use crate::client::{Auditor, Party, Transactor};
use crate::fact::Fact;
use crate::message::LEDGER;

/// What is committed is in every answer that comes so much later, once everything has healed.
const TOLD_WITHIN: Duration = Duration::from_millis(200);

impl World {
    pub(super) fn populate_parties(&mut self, brokers: &[BrokerId]) {
        let Some(transactions) = &self.plan.transactions else {
            return;
        };
        let seed = self.plan.seed;
        for (id, manners) in (300..).zip(&transactions.writers) {
            let writer = Transactor::new(id, brokers.to_vec(), *manners, seed);
            self.parties.insert(id, Slot::of(Party::Writer(Box::new(writer))));
        }
        let writers: Vec<u32> = self.parties.keys().copied().collect();
        let reader = Auditor::new(400, brokers.to_vec(), writers.clone(), seed);
        self.parties
            .insert(400, Slot::of(Party::Reader(Box::new(reader))));
        // One that comes when all is over reads what recovery and compaction have left.
        let reader = Auditor::new(401, brokers.to_vec(), writers, seed);
        let mut late = Slot::of(Party::Reader(Box::new(reader)));
        late.paused_until = self.plan.safety;
        self.parties.insert(401, late);
    }

    /// A writer that has not stopped, a transaction that holds readers up, or a reader that has not seen the end.
    pub(super) fn party_behind(&self, image: &Image) -> Option<String> {
        let ledger = image.topic_by_name(LEDGER)?;
        for (id, party) in self
            .parties
            .iter()
            .filter_map(|(id, slot)| Some((id, slot.process.as_ref()?)))
        {
            let reader = match party {
                Party::Writer(writer) if writer.is_settled() => continue,
                Party::Writer(_) => return Some(format!("client {id} is in a transaction")),
                Party::Reader(reader) => reader,
            };
            for (index, state) in &ledger.partitions {
                let partition = PartitionId {
                    topic: ledger.id,
                    index: *index,
                };
                let process = self.brokers.get(&state.leader?.0)?.process.as_ref()?;
                let (_, _, log) = process.hosted().find(|(id, ..)| *id == partition)?;
                let (next, bounds) = (reader.next(partition), log.bounds());
                if next.0 < bounds.log_end.0 {
                    return Some(format!(
                        "client {id} has read {LEDGER}-{index} up to {next} of {bounds:?}"
                    ));
                }
            }
            if !reader.has_offsets_since(self.appended_at + TOLD_WITHIN) {
                return Some(format!("client {id} is told no stable offsets"));
            }
        }
        None
    }

    /// Tells the judges that the readers have everything.
    pub(super) fn finish_parties(&mut self) {
        let readers = self
            .parties
            .iter()
            .filter(|(_, slot)| matches!(slot.process, Some(Party::Reader(_))));
        for reader in readers.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.judge(&Fact::ReadToTheEnd { reader });
        }
    }
}
