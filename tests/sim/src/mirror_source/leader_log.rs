//! The committed log of one leader of the source, and its responses.

use std::ops::Range;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Offset};
use mirror::{Fetched, SourceLeader, SourceOffsets};
use wire::batch::{Batch, BatchHeader};

/// A leader's log.
#[derive(Clone)]
pub struct LeaderLog {
    pub offsets: Range<Offset>,
    pub batches: Vec<Batch>,
    /// As in Kafka, a transaction stays open when its records are deleted.
    pub(super) transactional: Vec<BatchHeader>,
    /// Each leader epoch with its start offset. The last one is this leader's.
    pub(super) epochs: Vec<(LeaderEpoch, Offset)>,
}

impl LeaderLog {
    pub(super) fn new() -> Self {
        Self {
            offsets: Offset::ZERO..Offset::ZERO,
            batches: Vec::new(),
            transactional: Vec::new(),
            epochs: vec![(LeaderEpoch(40), Offset::ZERO)],
        }
    }

    pub(super) fn leader(&self) -> SourceLeader {
        let (epoch, _) = self.epochs[self.epochs.len() - 1];
        SourceLeader {
            broker: BrokerId(epoch.0 % 3),
            epoch,
        }
    }

    /// Responds to a consumer's Fetch request. As in Kafka, `bytes_max` cuts any batch but the first.
    #[must_use]
    pub fn fetch(
        &self,
        offset: Offset,
        last_fetched_epoch: Option<LeaderEpoch>,
        bytes_max: usize,
    ) -> Fetched {
        if let Some(epoch) = last_fetched_epoch {
            match self.end_of_epoch(epoch) {
                Some((found, end)) if self.offsets.start <= offset && (found < epoch || end < offset) => {
                    return Fetched::Diverging(end);
                }
                Some(_) => {}
                None => return Fetched::OutOfRange,
            }
        }
        if offset < self.offsets.start || self.offsets.end < offset {
            return Fetched::OutOfRange;
        }
        let from = self
            .batches
            .partition_point(|batch| batch.header.last_offset() < offset.0);
        let rest = &self.batches[from..];
        let size = bytes_max.max(rest.first().map_or(0, |batch| batch.bytes.len()));
        let bytes = rest
            .iter()
            .flat_map(|batch| batch.bytes.iter().copied())
            .take(size);
        let offsets = SourceOffsets {
            log_start: self.offsets.start,
            last_stable: self.last_stable(),
            high_watermark: self.offsets.end,
        };
        Fetched::Batches(Bytes::from_iter(bytes), offsets)
    }

    /// Returns the highest epoch up to `epoch`, and its end offset.
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let next = self
            .epochs
            .partition_point(|(entry_epoch, _)| *entry_epoch <= epoch);
        let end = self
            .epochs
            .get(next)
            .map_or(self.offsets.end, |(_, start)| *start);
        let (found, _) = self.epochs[next.checked_sub(1)?];
        (epoch <= self.leader().epoch).then_some((found, end))
    }

    /// Returns the first offset of a producer's open transaction.
    pub(super) fn open_transaction(&self, producer: i64) -> Option<Offset> {
        let own = self
            .transactional
            .iter()
            .rev()
            .filter(|header| header.producer_id == producer);
        let open = own.take_while(|header| !header.attributes.is_control());
        open.last().map(|header| Offset(header.base_offset))
    }

    pub(super) fn last_stable(&self) -> Offset {
        let open = TRANSACTIONAL_PRODUCERS.map(|id| self.open_transaction(id));
        open.into_iter()
            .flatten()
            .min()
            .map_or(self.offsets.end, |first| first.max(self.offsets.start))
    }
}

/// The simulated cluster gives the same IDs to its own producers.
pub(super) const TRANSACTIONAL_PRODUCERS: [i64; 2] = [0, 1];
