//! Which batches of an answer belong to transactions that were aborted. Brokers send them like all others, with a list.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use wire::batch::BatchHeader;
use wire::messages::fetch::PartitionData;

/// The aborted transactions of one partition in one answer.
#[derive(Debug)]
pub struct Aborted {
    /// First offset and producer of those that are not reached yet, the next one last.
    ahead: Vec<(i64, i64)>,
    /// The producers of those that have begun, and whose marker has not come.
    within: BTreeSet<i64>,
}

impl Aborted {
    /// As the leader lists them; it lists none for a reader of everything.
    pub fn of(answer: &PartitionData) -> Self {
        let listed = answer.aborted_transactions.iter().flatten();
        let mut ahead: Vec<_> = listed.map(|one| (one.first_offset, one.producer_id)).collect();
        ahead.sort_by_key(|one| Reverse(*one));
        let within = BTreeSet::new();
        Self { ahead, within }
    }

    /// Whether the records of a batch were aborted. Every batch must be shown here, in order.
    pub fn covers(&mut self, batch: &BatchHeader) -> bool {
        while let Some((_, producer)) = self.ahead.pop_if(|(first, _)| *first <= batch.last_offset()) {
            self.within.insert(producer);
        }
        if batch.attributes.is_control() {
            self.within.remove(&batch.producer_id);
        }
        batch.attributes.is_transactional() && self.within.contains(&batch.producer_id)
    }
}

#[cfg(test)]
mod tests {
    use wire::batch::BatchBuilder;
    use wire::codec::Codec;
    use wire::messages::fetch::AbortedTransaction;

    use super::*;

    fn records(base_offset: i64, producer_id: i64) -> BatchHeader {
        let mut batch = BatchBuilder::new(Codec::None).transactional();
        batch.append(1, None, Some(b"v"), &[]);
        BatchHeader {
            base_offset,
            producer_id,
            ..BatchHeader::parse(&batch.build()).unwrap()
        }
    }

    fn marker(offset: i64, producer: i64) -> BatchHeader {
        let mut marker = records(offset, producer);
        marker.attributes = marker.attributes.control();
        marker
    }

    fn listing(aborted: &[(i64, i64)]) -> Aborted {
        let listed = aborted
            .iter()
            .map(|&(first_offset, producer_id)| AbortedTransaction {
                producer_id,
                first_offset,
            });
        Aborted::of(&PartitionData {
            aborted_transactions: Some(listed.collect()),
            ..Default::default()
        })
    }

    #[test]
    fn an_abort_covers_its_producer_from_its_first_offset_to_its_marker() {
        let mut aborted = listing(&[(7, 1), (2, 1)]);
        let log = [
            (records(0, 1), false),
            (marker(1, 1), false),
            (records(2, 1), true),
            (records(3, 2), false),
            (marker(4, 1), false),
            (records(5, 1), false),
            (marker(6, 1), false),
            (records(7, 1), true),
        ];
        assert_eq!(
            log.each_ref().map(|(batch, _)| aborted.covers(batch)),
            log.map(|(_, is)| is)
        );
    }

    #[test]
    fn an_abort_that_began_before_the_answer_counts() {
        assert!(listing(&[(2, 1)]).covers(&records(40, 1)));
    }
}
