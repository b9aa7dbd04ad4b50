//! Identifies the batches of aborted transactions in a fetch response. Brokers send these batches like any others,
//! along with a list of the aborted transactions.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use wire::batch::BatchHeader;
use wire::messages::fetch::PartitionData;

/// The aborted transactions of one partition in one fetch response.
#[derive(Debug)]
pub struct AbortedTransactions {
    /// First offset and producer id of the transactions not reached yet, with the next one last.
    upcoming: Vec<(i64, i64)>,
    /// Producers whose aborted transaction has started and whose marker has not been seen.
    aborted_producers: BTreeSet<i64>,
}

impl AbortedTransactions {
    /// Reads the leader's list, which is empty for `read_uncommitted`.
    pub fn from_response(response: &PartitionData) -> Self {
        let listed = response.aborted_transactions.iter().flatten();
        let mut upcoming: Vec<_> = listed.map(|item| (item.first_offset, item.producer_id)).collect();
        upcoming.sort_by_key(|item| Reverse(*item));
        let aborted_producers = BTreeSet::new();
        Self {
            upcoming,
            aborted_producers,
        }
    }

    /// Returns true if the batch was aborted. Must be called for every batch, in order.
    pub fn is_aborted(&mut self, batch: &BatchHeader) -> bool {
        while let Some((_, producer)) = self.upcoming.pop_if(|(first, _)| *first <= batch.last_offset()) {
            self.aborted_producers.insert(producer);
        }
        if batch.attributes.is_control() {
            self.aborted_producers.remove(&batch.producer_id);
        }
        batch.attributes.is_transactional() && self.aborted_producers.contains(&batch.producer_id)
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

    fn aborted_list(aborted: &[(i64, i64)]) -> AbortedTransactions {
        let listed = aborted
            .iter()
            .map(|&(first_offset, producer_id)| AbortedTransaction {
                producer_id,
                first_offset,
            });
        AbortedTransactions::from_response(&PartitionData {
            aborted_transactions: Some(listed.collect()),
            ..Default::default()
        })
    }

    #[test]
    fn an_abort_covers_its_producer_from_its_first_offset_to_its_marker() {
        let mut aborted = aborted_list(&[(7, 1), (2, 1)]);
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
            log.each_ref().map(|(batch, _)| aborted.is_aborted(batch)),
            log.map(|(_, is)| is)
        );
    }

    #[test]
    fn abort_that_began_before_the_fetched_range_applies() {
        assert!(aborted_list(&[(2, 1)]).is_aborted(&records(40, 1)));
    }
}
