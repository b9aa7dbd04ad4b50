//! One partition of this broker: its log and its replica.

use broker_core::fetcher::LocalLog;
use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::replica::{Replica, Role};
use ids::{LeaderEpoch, Offset};
use metadata::image::{LogEndPosition, LogReport};
use partition_log::{FirstBatch, Log, LogFault, ReadError, TopicPartition};
use wire::batch::{Batch, Batches};

use super::dirs::Place;
use crate::digest::Digest;
use crate::fact::{KeyedBatch, KeyedRecord, StoredBatch};

/// One partition on this broker.
pub(super) struct Hosted {
    pub name: TopicPartition,
    pub replica: Replica,
    pub log: Log,
    /// Where it lies.
    pub dir: Place,
    /// The last leadership that ended here.
    pub deposed: Option<LeaderEpoch>,
    /// Judges were told of everything below.
    pub told_below: Offset,
    /// How many were in sync when that was last looked at.
    pub in_sync_seen: usize,
}

/// Where a log ends.
#[must_use]
pub fn reach(log: &Log) -> LogEndPosition {
    let end = log.log_end().0;
    LogEndPosition {
        last_epoch: log.view().epochs().epoch_for_offset(Offset(end - 1)),
        end_offset: end,
    }
}

impl Hosted {
    /// What an unclean election wants to know of it.
    pub fn report(&self) -> LogReport {
        LogReport {
            leader_epoch: self.replica.view().leader_epoch,
            log_end: reach(&self.log),
            committed_end: self.log.bounds().high_watermark.0,
        }
    }

    /// The log as fetchers know it.
    pub fn local(&self) -> LocalLog {
        let bounds = self.log.bounds();
        LocalLog {
            start: LogStart(bounds.log_start),
            end: LogEnd(bounds.log_end),
            last_epoch: self.log.latest_epoch(),
        }
    }

    pub fn watermark(&self) -> HighWatermark {
        match self.replica.role() {
            Role::Offline(_) => HighWatermark(self.log.bounds().high_watermark),
            Role::Leader(leading) => leading.log().high_watermark,
            Role::Follower(following) => following.log().high_watermark,
        }
    }

    pub fn is_served(&self) -> bool {
        !matches!(self.replica.role(), Role::Offline(_))
    }

    pub fn is_compacted(&self) -> bool {
        self.log.config().cleanup.compacts()
    }

    /// Every batch that can be read, and whether that is all of them.
    pub fn keyed_batches(&self) -> (Vec<KeyedBatch>, bool) {
        let (view, mut from) = (self.log.view(), self.log.log_start());
        let (mut batches, mut is_whole) = (Vec::new(), true);
        loop {
            let read = view.read(from, self.log.log_end(), u32::MAX, FirstBatch::Always);
            let bytes = match read.map(|slice| slice.map(|slice| slice.read())) {
                Ok(None) => return (batches, is_whole),
                Ok(Some(Ok(bytes))) => bytes,
                Ok(Some(Err(_))) | Err(_) => return (batches, false),
            };
            for batch in Batches::new(bytes.into()) {
                let Ok(batch) = batch else { return (batches, false) };
                from = ids::Offset(batch.header.last_offset() + 1);
                let read = keyed(&batch);
                is_whole &= read.is_some();
                batches.extend(read);
            }
        }
    }

    pub fn publish(&mut self, to: HighWatermark) {
        let watermark = to.0;
        let last_stable = self.log.last_stable_offset(watermark);
        self.log.publish(watermark, last_stable);
    }

    /// Batches below the watermark that judges do not know yet, and what is wrong there.
    pub fn news_below(&mut self, watermark: Offset) -> News {
        let (view, mut news) = (self.log.view(), News::default());
        loop {
            let from = self.told_below.max(self.log.log_start());
            let read = view.read(from, watermark, u32::MAX, FirstBatch::Always);
            let bytes = match read.map(|slice| slice.map(|slice| slice.read())) {
                Ok(Some(Ok(bytes))) => bytes,
                Err(ReadError::Fault(LogFault::Corrupt { .. })) => {
                    news.unreadable = Some(from);
                    return news;
                }
                _ => return news,
            };
            let before = news.batches.len();
            for batch in Batches::new(bytes.into()) {
                let Ok(batch) = batch else {
                    news.unreadable = Some(self.told_below);
                    return news;
                };
                let header = batch.header;
                if watermark.0 <= header.last_offset() {
                    return news;
                }
                if batch.check().is_err() {
                    news.damaged.push(Offset(header.base_offset));
                }
                news.batches.push(StoredBatch {
                    base: Offset(header.base_offset),
                    last: Offset(header.last_offset()),
                    leader_epoch: LeaderEpoch(header.partition_leader_epoch),
                    crc: if self.is_compacted() { 0 } else { header.crc },
                });
                news.keyed
                    .extend(self.is_compacted().then(|| keyed(&batch)).flatten());
                self.told_below = Offset(header.last_offset() + 1);
            }
            if news.batches.len() == before {
                return news;
            }
        }
    }
}

/// Nothing of a batch that is damaged.
fn keyed(batch: &Batch) -> Option<KeyedBatch> {
    let header = &batch.header;
    let body = batch.check().and_then(|()| batch.body(usize::MAX)).ok()?;
    // What compaction does to transactions, those who read them judge.
    let is_judged = !header.attributes.is_transactional();
    let records = batch.records(&body).filter(|_| is_judged).map(|record| {
        let record = record.ok()?;
        let mut digest = Digest::default();
        digest.note(&(header.base_timestamp + record.timestamp_delta).to_le_bytes());
        digest.note(record.value.unwrap_or_default());
        (record.headers).for_each(|header| digest.note(header.value.unwrap_or_default()));
        Some(KeyedRecord {
            offset: Offset(header.base_offset + i64::from(record.offset_delta)),
            key: record.key?.to_vec(),
            value: record.value.map(|_| digest.value()),
        })
    });
    Some(KeyedBatch {
        producer: Some(header.producer_id).filter(|id| is_judged && 0 <= *id),
        last: Offset(header.last_offset()),
        has_horizon: header.attributes.has_delete_horizon(),
        records: records.collect::<Option<_>>()?,
    })
}

/// What a log has below its watermark that judges were not told of.
#[derive(Default)]
pub(super) struct News {
    pub batches: Vec<StoredBatch>,
    /// The same of a compacted log, but for the damaged ones.
    pub keyed: Vec<KeyedBatch>,
    /// Where a checksum does not fit.
    pub damaged: Vec<Offset>,
    /// Where nothing can be read.
    pub unreadable: Option<Offset>,
}
