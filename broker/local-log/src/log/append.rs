//! Appending as the leader, which assigns offsets, and as a follower, which keeps them.
//!
//! All validation happens before the single write, and a failed write leaves the log unchanged. This module must not
//! copy a payload, or sync its batches.

use std::io::IoSlice;
use std::sync::Arc;

use bytes::Bytes;
use host::{File, WallMs};
use wire::batch::{Batch, BatchError, BatchHeader, Batches, EndTxnMarker};

use super::active::RollTimestamp;
use super::duplicates::{Repetition, RetryRules};
use super::roll::Rolled;
use super::validate::{AppendOrigin, check_size, validate_batch};
use super::{EpochCheckpointState, IdentityState, Log};
use crate::errors::{AppendError, AppendRefusal, LogFault};
use crate::producer_state::{BatchMetadata, TxnAppend, replay};
use ids::{LeaderEpoch, Offset};

/// The parameters of an append on the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderAppendParams {
    /// Written into the batch header.
    pub leader_epoch: LeaderEpoch,
    /// The broker's wall clock.
    pub now: WallMs,
    pub origin: AppendOrigin,
}

/// The outcome of a successful append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOutcome {
    Written,
    /// The batch is already in the log. The offsets are those of the original (T-2).
    Duplicate,
}

/// The sync that a change to a log requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncAction {
    None,
    /// Sync soon in the background, because a segment was rolled (L-15).
    Background,
    /// Sync before responding (`flush.messages`), or before writing over truncated offsets.
    BeforeResponse,
}

/// The result of a successful append on the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "LogAppendInfo")]
pub struct AppendInfo {
    pub first_offset: Offset,
    pub last_offset: Offset,
    /// The timestamp for the response: the broker's time with LogAppendTime, the original's for a duplicate, and
    /// otherwise `None`.
    pub log_append_time: Option<WallMs>,
    pub log_start: Offset,
    pub outcome: AppendOutcome,
    /// Bytes written.
    pub size_bytes: u32,
    pub sync: SyncAction,
}

/// The result of appending fetched batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerAppendInfo {
    pub log_end: Offset,
    /// The bytes appended. Fewer than were passed in if the tail was incomplete or skipped.
    pub size_bytes: u32,
    pub sync: SyncAction,
}

impl Log {
    /// Returns true if an append of this size is a single write to an open file: it fits the segment, and needs no
    /// read. A time-based roll and a new epoch on a follower are not predicted; they write small files but sync
    /// none.
    #[must_use]
    pub fn is_single_write(&self, size_bytes: usize) -> bool {
        let segment = self.active_segment();
        self.identity_state == IdentityState::Durable
            && self.epoch_checkpoint == EpochCheckpointState::Current
            && !self.active.has_partial_write
            && !self.may_have_unsynced_truncation
            && u64::from(segment.size()) + size_bytes as u64 <= u64::from(self.config.segment_bytes)
            && segment.is_open_for_append()
    }

    /// Validates a batch from [`crate::check_payload`] in the order, assigns its offsets and leader epoch,
    /// and writes it. The payload is not copied.
    ///
    /// Transactional records without a verification guard are not verified.
    ///
    /// # Errors
    /// The first rule that the batch breaks, including T-20 and T-27, or an I/O error. The log is then unchanged.
    pub fn append_as_leader(
        &mut self,
        transaction: Option<TxnAppend>,
        batch: &Batch,
        append: LeaderAppendParams,
    ) -> Result<AppendInfo, AppendError> {
        self.append_with_rules(transaction, batch, append, RetryRules::Strict)
    }

    /// Like [`Self::append_as_leader`], for a client that retries in its own way.
    ///
    /// # Errors
    /// As there.
    pub fn append_with_rules(
        &mut self,
        transaction: Option<TxnAppend>,
        batch: &Batch,
        append: LeaderAppendParams,
        rules: RetryRules,
    ) -> Result<AppendInfo, AppendError> {
        let mut validated = validate_batch(batch, &self.config, append.origin, append.now)?;
        let header = &mut validated.header;
        if header.length != batch.header.length {
            check_size(header.size() as u64, &self.config)?;
        }
        let limit_bytes = u64::from(self.config.segment_bytes);
        if header.size() as u64 > limit_bytes {
            return Err(AppendRefusal::RecordListTooLarge {
                size_bytes: header.size() as u64,
                limit_bytes,
            }
            .into());
        }
        let repetition = match append.origin {
            AppendOrigin::Client => self.check_repetition(batch, rules)?,
            AppendOrigin::Coordinator => Repetition::None,
        };
        if let Repetition::RetryOf(original) = &repetition {
            return Ok(self.duplicate_info(original));
        }
        self.check_producer(transaction, batch, append, &repetition)?;
        header.base_offset = self.bounds.log_end.0;
        header.partition_leader_epoch = append.leader_epoch.0;
        let head = header.to_bytes();
        let parts = [IoSlice::new(&head), IoSlice::new(&validated.records)];
        let stored = [(*header, 0_u32)];
        let markers = if header.attributes.is_control() {
            control_batch(&head, &validated.records)?
        } else {
            Vec::new()
        };
        let header = *header;
        let rolled = self.append_batches(&stored, &parts, &markers, append.now)?;
        self.active_segment().remember_append(&parts);
        if let Some(txn_part) = transaction {
            self.guards.on_append(&header, txn_part);
        }
        let is_log_append_time =
            header.attributes.timestamp_type() == wire::batch::TimestampType::LogAppendTime;
        Ok(AppendInfo {
            first_offset: Offset(header.base_offset),
            last_offset: Offset(header.last_offset()),
            log_append_time: is_log_append_time.then_some(append.now),
            log_start: self.bounds.log_start,
            outcome: AppendOutcome::Written,
            size_bytes: u32::try_from(header.size()).expect("a batch must fit into its segment"),
            sync: self.sync_action(rolled),
        })
    }

    /// Ends the time in which reads take the earlier appends for [`Cached`](crate::Cached). Call it about once a second.
    pub fn forget_recent_appends(&self) {
        self.active_segment().forget_appends();
    }

    /// Validates the batch against its producer's state.
    fn check_producer(
        &self,
        transaction: Option<TxnAppend>,
        batch: &Batch,
        append: LeaderAppendParams,
        repetition: &Repetition,
    ) -> Result<(), AppendRefusal> {
        let producers = &self.producers;
        let header = &batch.header;
        match (transaction, EndTxnMarker::from_batch(batch)) {
            (Some(TxnAppend::Records(guard)), _) => {
                self.guards.check(producers, header, guard, append.leader_epoch)?;
            }
            (Some(TxnAppend::Marker(policy)), Some(marker)) => producers.check_marker(marker, policy)?,
            _ => {}
        }
        match append.origin {
            AppendOrigin::Client if matches!(repetition, Repetition::Reuse) => {
                producers.check_open_transaction(header)
            }
            AppendOrigin::Client => producers.check(header),
            #[cfg(feature = "mutants")]
            AppendOrigin::Coordinator if crate::mutants::fenced_offsets_accepted() => Ok(()),
            // A coordinator's batches have no sequence numbers, but must not come from a fenced producer.
            AppendOrigin::Coordinator => producers.check_batch_epoch(header),
        }
    }

    fn duplicate_info(&self, original: &BatchMetadata) -> AppendInfo {
        AppendInfo {
            first_offset: original.first_offset,
            last_offset: original.last_offset,
            log_append_time: Some(WallMs(original.timestamp)),
            log_start: self.bounds.log_start,
            outcome: AppendOutcome::Duplicate,
            size_bytes: 0,
            // The original append may still be waiting for its sync.
            sync: if self.config.flush_messages < u64::MAX && self.synced_end() <= original.last_offset {
                SyncAction::BeforeResponse
            } else {
                SyncAction::None
            },
        }
    }

    /// Appends batches that have their offsets and epochs. Skips an incomplete last batch, and everything from
    /// the first batch with an epoch above `leader_epoch`. An empty log whose end offset is inside the first batch restarts
    /// at that batch.
    ///
    /// # Errors
    /// `NotAtLogEnd`, `Corrupt`, or an I/O error. The log is then unchanged. An I/O error after some batches were
    /// appended is not returned: those batches stay, and the next append hits the error again.
    pub fn append_as_follower(
        &mut self,
        batches: &Bytes,
        leader_epoch: LeaderEpoch,
        now: WallMs,
    ) -> Result<FollowerAppendInfo, AppendError> {
        self.append_checked(batches, check_fetched(batches, leader_epoch)?, now)
    }

    /// Like [`Log::append_as_follower`], for a leader's response. A last batch that follows a gap is skipped too, because
    /// no later one confirms its offset. The leader does, when the next fetch starts there.
    ///
    /// # Errors
    /// As there.
    pub fn append_fetched(
        &mut self,
        batches: &Bytes,
        leader_epoch: LeaderEpoch,
        now: WallMs,
    ) -> Result<FollowerAppendInfo, AppendError> {
        let (mut stored, markers) = check_fetched(batches, leader_epoch)?;
        if let [.., (before, _), (last, _)] = &stored[..]
            && before.last_offset() + 1 < last.base_offset
        {
            stored.pop();
        }
        self.append_checked(batches, (stored, markers), now)
    }

    fn append_checked(
        &mut self,
        batches: &Bytes,
        (stored, markers): FetchedBatches,
        now: WallMs,
    ) -> Result<FollowerAppendInfo, AppendError> {
        let mut rolled = Rolled::No;
        let mut size_bytes = 0;
        if let Some((first, _)) = stored.first() {
            let base = Offset(first.base_offset);
            let last = Offset(first.last_offset());
            let log_end = self.bounds.log_end;
            if base < log_end {
                let empty = self.bounds.log_start == log_end;
                if !empty || last < log_end {
                    return Err(AppendRefusal::NotAtLogEnd {
                        log_end,
                        actual: base,
                    }
                    .into());
                }
                self.reset_to(base)?;
            }
            for run in self.split_by_segment(&stored) {
                let (from, to) = byte_range(run);
                let parts = [IoSlice::new(&batches[from..to])];
                let relative: Vec<_> = run.iter().map(|(h, at)| (*h, *at - from as u32)).collect();
                let markers: Vec<_> = markers
                    .iter()
                    .filter(|m| contains_marker(m, run))
                    .cloned()
                    .collect();
                match self.append_batches(&relative, &parts, &markers, now) {
                    Ok(Rolled::Yes) => rolled = Rolled::Yes,
                    Ok(Rolled::No) => {}
                    Err(_) if size_bytes > 0 => break,
                    Err(fault) => return Err(fault.into()),
                }
                size_bytes += (to - from) as u32;
            }
        }
        let sync = self.sync_action(rolled);
        Ok(FollowerAppendInfo {
            log_end: self.bounds.log_end,
            size_bytes,
            sync,
        })
    }

    /// Splits batches into runs that each fit into one segment. Usually there is one run.
    pub(super) fn split_by_segment<'a>(
        &self,
        stored: &'a [(BatchHeader, u32)],
    ) -> Vec<&'a [(BatchHeader, u32)]> {
        let limit = u64::from(self.config.segment_bytes);
        let mut runs = Vec::new();
        let mut start = 0;
        let mut size = 0_u64;
        for (index, (header, _)) in stored.iter().enumerate() {
            let span = header.last_offset() - stored[start].0.base_offset;
            if start < index && (size + header.size() as u64 > limit || span > i64::from(i32::MAX)) {
                runs.push(&stored[start..index]);
                start = index;
                size = 0;
            }
            size += header.size() as u64;
        }
        runs.push(&stored[start..]);
        runs
    }

    /// Appends batches that have their offsets: rolls if needed, writes once, and updates the indexes and state.
    /// Positions in `stored` are relative to the first byte of `parts`.
    pub(super) fn append_batches(
        &mut self,
        stored: &[(BatchHeader, u32)],
        parts: &[IoSlice<'_>],
        markers: &[Batch],
        now: WallMs,
    ) -> Result<Rolled, LogFault> {
        let size: u32 = stored.iter().map(|(header, _)| header.size() as u32).sum();
        let first = stored[0].0;
        let last = Offset(stored[stored.len() - 1].0.last_offset());
        let max_timestamp = stored
            .iter()
            .map(|(header, _)| header.max_timestamp)
            .max()
            .unwrap_or(-1);
        assert!(
            self.bounds.log_end.0 <= first.base_offset,
            "an append must not reuse an offset"
        );
        let mut previous_end = self.bounds.log_end;
        self.create_directory()?;
        self.sync_earlier_truncation()?;
        let rolled = self.maybe_roll(Offset(first.base_offset), last, size, max_timestamp, now)?;
        for (header, _) in stored {
            if header.partition_leader_epoch >= 0 {
                let start = if self.config.epochs_start_before_gaps() {
                    previous_end
                } else {
                    Offset(header.base_offset)
                };
                self.write_epoch(LeaderEpoch(header.partition_leader_epoch), start)?;
            }
            previous_end = Offset(header.last_offset()).next();
        }
        let position = self.write_to_segment(parts)?;
        self.active.has_partial_write = true;
        for (header, relative) in stored {
            self.index_batch(header, position + relative, markers)?;
        }
        self.active.has_partial_write = false;
        self.journal.on_appended(position, parts);
        self.bounds.log_end = last.next();
        self.publish_snapshot();
        Ok(rolled)
    }

    /// Writes to the active segment. The file grows by all of `parts`, or keeps its length after an error.
    fn write_to_segment(&mut self, parts: &[IoSlice<'_>]) -> Result<u32, LogFault> {
        self.sync_identity()?;
        let segment = self.active_segment().clone();
        segment.load()?;
        let file = segment.log.get()?;
        let position = segment.size();
        if self.active.has_partial_write {
            self.cut_active_segment()?;
        }
        segment.prepare_write(&*file);
        if let Err(error) = file.write_vectored_at(parts, u64::from(position)) {
            self.active.has_partial_write = true;
            // This frees the space at once. The next append or roll repeats it.
            let _ = self.cut_active_segment();
            return Err(LogFault::io("append to", segment.log.path())(error));
        }
        Ok(position)
    }

    /// Removes what follows the last batch of the active segment, and returns its file.
    pub(super) fn cut_active_segment(&self) -> Result<Arc<dyn File>, LogFault> {
        let segment = self.active_segment();
        let file = segment.log.get()?;
        file.set_len(u64::from(segment.size()))
            .map_err(LogFault::io("truncate", segment.log.path()))?;
        Ok(file)
    }

    fn index_batch(
        &mut self,
        header: &BatchHeader,
        position: u32,
        markers: &[Batch],
    ) -> Result<(), LogFault> {
        let segment = self.active_segment().clone();
        if self.active.roll_timestamp == RollTimestamp::Empty {
            self.active.roll_timestamp = RollTimestamp::Record(header.max_timestamp);
        }
        segment.index_batch(
            header,
            position,
            &mut self.active.bytes_since_index,
            self.config.index_interval_bytes,
        )?;
        if header.record_count == 0 {
            self.empty_batches_below = Offset(header.last_offset()).next().max(self.empty_batches_below);
        }
        let marker = markers
            .iter()
            .find(|marker| marker.header.base_offset == header.base_offset);
        replay(&mut self.producers, header, marker, Some(&segment))
    }

    /// Returns true if `flush.messages` records are unsynced.
    pub fn is_flush_due(&self) -> bool {
        let unsynced = self.bounds.log_end.0.saturating_sub(self.synced_end().0);
        self.config.flush_messages <= u64::try_from(unsynced).unwrap_or(0)
    }

    pub(super) fn sync_action(&self, rolled: Rolled) -> SyncAction {
        if self.is_flush_due() {
            SyncAction::BeforeResponse
        } else if rolled == Rolled::Yes {
            SyncAction::Background
        } else {
            SyncAction::None
        }
    }
}

/// The headers of fetched batches with their positions, and the markers among them.
type FetchedBatches = (Vec<(BatchHeader, u32)>, Vec<Batch>);

/// checks that batches are complete, intact and in order, and stops at an epoch that this follower does not know
/// yet.
pub(super) fn check_fetched(
    batches: &Bytes,
    leader_epoch: LeaderEpoch,
) -> Result<FetchedBatches, AppendRefusal> {
    let mut stored = Vec::new();
    let mut markers = Vec::new();
    let mut position = 0_u32;
    let mut expected = None;
    for batch in Batches::new(batches.clone()) {
        let batch = batch.map_err(|e| match e {
            BatchError::Magic(magic @ (0 | 1)) => AppendRefusal::UnsupportedMagic { magic },
            _ => AppendRefusal::Corrupt {
                reason: "invalid batch header",
            },
        })?;
        if leader_epoch.0 < batch.header.partition_leader_epoch {
            break;
        }
        batch.check().map_err(|_| AppendRefusal::Corrupt {
            reason: "checksum mismatch",
        })?;
        let base = batch.header.base_offset;
        let last = batch.header.last_offset();
        if last < base || base < 0 || last == i64::MAX {
            return Err(AppendRefusal::Malformed {
                reason: "the last offset is below the base offset",
            });
        }
        if let Some(expected) = expected
            && base < expected
        {
            return Err(AppendRefusal::NotAtLogEnd {
                log_end: Offset(expected),
                actual: Offset(base),
            });
        }
        expected = Some(last + 1);
        stored.push((batch.header, position));
        position += batch.bytes.len() as u32;
        if batch.header.attributes.is_control() {
            markers.push(batch);
        }
    }
    Ok((stored, markers))
}

fn byte_range(run: &[(BatchHeader, u32)]) -> (usize, usize) {
    let (last, at) = run[run.len() - 1];
    (run[0].1 as usize, at as usize + last.size())
}

fn contains_marker(marker: &Batch, run: &[(BatchHeader, u32)]) -> bool {
    let first = run[0].0.base_offset;
    let last = run[run.len() - 1].0.base_offset;
    (first..=last).contains(&marker.header.base_offset)
}

/// Assembles a control batch that the leader writes. It has only a few bytes.
fn control_batch(head: &[u8], records: &[u8]) -> Result<Vec<Batch>, AppendRefusal> {
    let bytes = Bytes::from([head, records].concat());
    let batch = Batch::parse(&bytes).map_err(|_| AppendRefusal::Malformed {
        reason: "invalid control batch",
    })?;
    Ok(vec![batch])
}
