//! What becomes of each batch in the second walk of a cleaning (L-37 to L-41).
//!
//! Must not: touch a file.

use host::WallMs;
use wire::batch::{Batch, BatchError, BatchHeader, BatchRewriter, FilteredBatch, Record};

use super::order::{Order, Tombstones};
use super::survey::Survey;
use super::transactions::{Batches, Transactions};
use super::walk::each_record;
use crate::epochs::EpochStart;
use crate::segment::AbortedEntry;
use ids::{LeaderEpoch, Offset, ProducerId};

/// What becomes of a batch.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Stays,
    Becomes(FilteredBatch),
    Goes,
}

/// A fate, and what the index of aborted transactions says at this batch.
pub(super) struct Sifted {
    pub fate: Fate,
    pub aborted: Option<AbortedEntry>,
}

/// What the walk carries from batch to batch.
#[derive(Clone, Debug)]
pub(super) struct Carried {
    pub transactions: Transactions,
    /// The latest of the tombstones and markers that stay only until theirs.
    pub horizon: Option<WallMs>,
}

/// Whether a batch is the last one that may be cleaned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Within,
    Last,
}

pub(super) struct Sieve<'a> {
    pub order: &'a Order,
    pub survey: &'a Survey,
    pub carried: &'a mut Carried,
}

/// The records of a batch that stay.
struct Kept {
    thinning: BatchRewriter,
    count: i32,
    has_tombstone: bool,
}

impl Sieve<'_> {
    pub(super) fn sift(&mut self, batch: &Batch, place: Place) -> Result<Sifted, BatchError> {
        let header = &batch.header;
        if header.attributes.is_control() {
            let ended = self.carried.transactions.ended(header);
            let fate = self.or_its_header(batch, place, |sieve| sieve.marker(batch, ended.batches))?;
            return Ok(Sifted {
                fate: self.keep_epoch_start(header, fate),
                aborted: ended.aborted.filter(|_| ended.batches != Batches::NoneMet),
            });
        }
        let fate = self.or_its_header(batch, place, |sieve| sieve.records(batch))?;
        let became = match fate {
            Fate::Goes => Batches::AllGone,
            Fate::Stays | Fate::Becomes(_) => Batches::SomeStay,
        };
        self.carried.transactions.met(header, became);
        Ok(Sifted {
            fate: self.keep_epoch_start(header, fate),
            aborted: None,
        })
    }

    /// Leaves an empty batch where a leader epoch starts. A follower learns the start of an epoch from its first batch, and as
    /// leader it uses that offset to tell other replicas where to truncate. Nothing can diverge before epoch 0.
    fn keep_epoch_start(&self, header: &BatchHeader, fate: Fate) -> Fate {
        let start = EpochStart {
            epoch: LeaderEpoch(header.partition_leader_epoch),
            start: Offset(header.base_offset),
        };
        let entries = self.order.epochs.entries();
        let starts_epoch = || {
            entries
                .binary_search_by_key(&start.epoch, |entry| entry.epoch)
                .is_ok_and(|at| entries[at] == start)
        };
        match fate {
            Fate::Goes if 0 < start.epoch.0 && starts_epoch() => {
                let placeholder = FilteredBatch::placeholder(header);
                match placeholder.header == *header {
                    true => Fate::Stays,
                    false => Fate::Becomes(placeholder),
                }
            }
            fate => fate,
        }
    }

    /// L-40: a producer goes on from its last batches, and whoever reads to the end must get there.
    fn or_its_header(
        &mut self,
        batch: &Batch,
        place: Place,
        judge: impl FnOnce(&mut Self) -> Result<Fate, BatchError>,
    ) -> Result<Fate, BatchError> {
        let header = &batch.header;
        if self.survey.noted.end.0 <= header.base_offset {
            return Ok(Fate::Stays);
        }
        // Damage must neither decide what goes nor get a checksum that fits. Of what was noted the header alone may tell.
        if header.attributes.is_control() || !self.is_all_superseded(header) {
            batch.check()?;
        }
        let is_last_word = || {
            #[cfg(feature = "mutants")]
            if crate::mutants::last_batch_of_producer_cleaned() {
                return false;
            }
            let last_word = self.order.producers.get(&ProducerId(header.producer_id));
            last_word.is_some_and(|last_word| last_word.is(header))
        };
        let is_needed = place == Place::Last || is_last_word();
        Ok(match judge(self)? {
            Fate::Goes if is_needed && header.record_count == 0 => Fate::Stays,
            Fate::Goes if is_needed => Fate::Becomes(FilteredBatch::empty(header)),
            fate => fate,
        })
    }

    /// L-39: it is needed as long as anything of its transaction is there, and by slow readers for a while after that.
    fn marker(&mut self, batch: &Batch, batches: Batches) -> Result<Fate, BatchError> {
        let header = &batch.header;
        if header.record_count == 0 {
            return Ok(Fate::Goes);
        }
        if batches == Batches::SomeStay || !header.attributes.is_transactional() {
            return Ok(Fate::Stays);
        }
        if batches == Batches::NoneMet && self.has_expired(header) {
            return Ok(Fate::Goes);
        }
        if let Some(horizon) = horizon_of(header) {
            self.stays_until(horizon);
            return Ok(Fate::Stays);
        }
        let mut thinning = self.thinning_with_horizon(header);
        each_record(
            batch,
            self.order.limits.record_bytes_max(),
            |_, record, stored| {
                thinning.retain(record, stored);
            },
        )?;
        Ok(becomes(thinning))
    }

    fn records(&mut self, batch: &Batch) -> Result<Fate, BatchError> {
        let header = &batch.header;
        if self.carried.transactions.is_aborted(header) || self.is_all_superseded(header) {
            return Ok(Fate::Goes);
        }
        let kept = self.kept(batch, self.thinning(header))?;
        if kept.count == 0 {
            return Ok(Fate::Goes);
        }
        if kept.has_tombstone && self.is_all_known(header) {
            match horizon_of(header) {
                Some(horizon) => self.stays_until(horizon),
                None => {
                    let thinning = self.thinning_with_horizon(header);
                    return Ok(becomes(self.kept(batch, thinning)?.thinning));
                }
            }
        }
        match kept.count == header.record_count {
            true => Ok(Fate::Stays),
            false => Ok(becomes(kept.thinning)),
        }
    }

    /// Whether everything before the records of this batch is superseded by them now, so that their tombstones have done
    /// their work.
    fn is_all_known(&self, header: &BatchHeader) -> bool {
        header.last_offset() < self.survey.noted.end.0
    }

    /// Known without a look at the records: most batches of a busy log are not even decompressed.
    fn is_all_superseded(&self, header: &BatchHeader) -> bool {
        let base = Offset(header.base_offset);
        let was_noted = self.survey.noted.start <= base && self.is_all_known(header);
        was_noted && (self.survey.newest.from(base).next()).is_none_or(|next| header.last_offset() < next.0)
    }

    fn kept(&self, batch: &Batch, thinning: BatchRewriter) -> Result<Kept, BatchError> {
        let Survey { newest, noted } = self.survey;
        let tombstones_go = self.is_all_known(&batch.header) && self.has_expired(&batch.header);
        let mut newest_here = newest.from(Offset(batch.header.base_offset)).peekable();
        let mut stays = |offset: Offset, record: &Record<'_>| {
            let Some(key) = record.key else {
                return noted.end <= offset;
            };
            if offset < noted.start {
                return !newest.knows(key);
            }
            while newest_here.next_if(|next| *next < offset).is_some() {}
            noted.end <= offset || newest_here.peek() == Some(&offset)
        };
        let mut kept = Kept {
            thinning,
            count: 0,
            has_tombstone: false,
        };
        each_record(
            batch,
            self.order.limits.record_bytes_max(),
            |offset, record, stored| {
                let is_tombstone = record.value.is_none();
                if stays(offset, record) && !(is_tombstone && tombstones_go) {
                    kept.thinning.retain(record, stored);
                    kept.count += 1;
                    kept.has_tombstone |= is_tombstone;
                }
            },
        )?;
        Ok(kept)
    }

    fn has_expired(&self, header: &BatchHeader) -> bool {
        #[cfg(feature = "mutants")]
        if crate::mutants::tombstones_go_at_once() {
            return true;
        }
        self.order.tombstones == Tombstones::Expire
            && horizon_of(header).is_some_and(|horizon| horizon <= self.order.now)
    }

    fn stays_until(&mut self, horizon: WallMs) {
        self.carried.horizon = self.carried.horizon.max(Some(horizon));
    }

    fn thinning(&self, header: &BatchHeader) -> BatchRewriter {
        let compression = self.order.config.compression;
        let is_topics_codec = compression.codec() == header.attributes.codec();
        BatchRewriter::new(header, compression.level().filter(|_| is_topics_codec))
    }

    /// L-38: the first cleaning only says from when on a later one may remove it.
    fn thinning_with_horizon(&mut self, header: &BatchHeader) -> BatchRewriter {
        let horizon = self.order.config.compaction.horizon_from(self.order.now);
        self.stays_until(horizon);
        self.thinning(header).with_delete_horizon(horizon.0)
    }
}

fn horizon_of(header: &BatchHeader) -> Option<WallMs> {
    (header.attributes.has_delete_horizon()).then_some(WallMs(header.base_timestamp))
}

/// One that would outgrow what a batch can hold stays as it is.
fn becomes(thinning: BatchRewriter) -> Fate {
    thinning.finish().map_or(Fate::Stays, Fate::Becomes)
}
