//! Confirms the leader epochs from the batches, because followers truncate their logs by the leader's epochs.
//!
//! No checksum covers `leader-epoch-checkpoint` or the epoch of a batch, so either may be the damaged one. The batches
//! count if their epochs could be real: in order, and not later than the partition's.

use ids::{LeaderEpoch, Offset};
use wire::batch::BatchHeader;

use super::segments::LogLoader;
use crate::errors::LogFault;
use crate::leader_epoch_cache::{EpochChange, LeaderEpochCache};
use crate::segment::{LocatedHeader, ReadAhead, ScanError, none_if_corrupt};
use crate::segment_checkpoint::Gap;

impl LogLoader<'_> {
    /// Compares the epochs with the first and the last batch of each. `stored` is the latest epoch that the file had.
    pub(super) fn confirm_epochs(&mut self, stored: Option<LeaderEpoch>) -> Result<EpochChange, LogFault> {
        // A log that was adopted from another cluster may really have later epochs.
        let current = self
            .options
            .leader_epoch
            .filter(|current| stored <= Some(*current));
        let future = self
            .epochs
            .entries()
            .iter()
            .find(|entry| current.is_some_and(|current| current < entry.epoch));
        let change = match future {
            Some(entry) if stored.is_some() => self.epochs.truncate_from_end(entry.start),
            _ => EpochChange::None,
        };
        let Some(disagreeing) = self.first_disagreeing_batch()? else {
            return Ok(change);
        };
        let Some(rebuilt) = self.epochs_of_batches(self.options.leader_epoch)? else {
            let offsets = Offset(disagreeing.base_offset)..Offset(disagreeing.last_offset()).next();
            self.gaps.push(Gap::new(offsets, false));
            self.gaps.sort_by_key(|gap| gap.offsets.start);
            return Ok(change);
        };
        self.epochs = rebuilt;
        self.report.rebuilt_epochs = true;
        Ok(EpochChange::Changed)
    }

    /// Starts each epoch that was rebuilt from a mirror's batches at the end of the preceding batch, as its leader did. `stored` is the
    /// latest epoch that the checkpoint had.
    pub(super) fn start_epochs_before_gaps(
        &mut self,
        stored: Option<LeaderEpoch>,
    ) -> Result<EpochChange, LogFault> {
        // The batches of a missing file may be of either epoch.
        let active_base = self.segments[self.segments.len() - 1].base;
        let may_lack_batches = |gap: &Gap| gap.is_certain || gap.offsets.start < active_base;
        if !self.config.epochs_start_before_gaps() || self.gaps.iter().any(may_lack_batches) {
            return Ok(EpochChange::None);
        }
        let mut entries = self.epochs.entries().to_vec();
        for entry in &mut entries {
            if self.report.rebuilt_epochs || stored < Some(entry.epoch) {
                entry.start = self.start_of_gap_before(entry.start)?.unwrap_or(entry.start);
            }
        }
        if entries == self.epochs.entries() {
            return Ok(EpochChange::None);
        }
        self.epochs = LeaderEpochCache::from_entries(entries);
        Ok(EpochChange::Changed)
    }

    /// Returns the end of the batch before the one at `base`, unless a damaged batch is between them.
    fn start_of_gap_before(&self, base: Offset) -> Result<Option<Offset>, LogFault> {
        let Some(previous) = self.last_batch_before(base)? else {
            return Ok(None);
        };
        let end = Offset(previous.header.last_offset()).next();
        let next = self.first_batch_from(end)?;
        let is_adjacent = next.is_some_and(|next| next.header.base_offset == base.0);
        Ok(is_adjacent.then_some(end))
    }

    /// Epochs never decrease, so the batches of an entry all agree with it if its first and its last do.
    fn first_disagreeing_batch(&self) -> Result<Option<BatchHeader>, LogFault> {
        let entries = self.epochs.entries();
        for (index, entry) in entries.iter().enumerate() {
            let end = entries.get(index + 1).map_or(self.log_end, |next| next.start);
            let ends = [self.first_batch_from(entry.start)?, self.last_batch_before(end)?];
            let mut headers = ends.into_iter().flatten().map(|found| found.header);
            if let Some(disagreeing) = headers.find(|header| !self.agrees_with(header)) {
                return Ok(Some(disagreeing));
            }
        }
        Ok(None)
    }

    /// In a compacted log, that batch may start at a later offset.
    fn first_batch_from(&self, offset: Offset) -> Result<Option<LocatedHeader>, LogFault> {
        let count = self.segments.partition_point(|segment| segment.base <= offset);
        for segment in &self.segments[count.saturating_sub(1)..] {
            let found = segment.first_batch_from(offset);
            if segment.base < self.segments[self.segments.len() - 1].base {
                segment.release();
            }
            if !matches!(found, Ok(None)) {
                return none_if_corrupt(found);
            }
        }
        Ok(None)
    }

    fn last_batch_before(&self, offset: Offset) -> Result<Option<LocatedHeader>, LogFault> {
        let count = self.segments.partition_point(|segment| segment.base < offset);
        for segment in self.segments[..count].iter().rev() {
            let found = segment.last_batch_before(offset);
            if count < self.segments.len() {
                segment.release();
            }
            if !matches!(found, Ok(None)) {
                return none_if_corrupt(found);
            }
        }
        Ok(None)
    }

    /// A batch below the first epoch was deleted, and one without an epoch is from an old version of Kafka.
    fn agrees_with(&self, header: &BatchHeader) -> bool {
        let epoch = header.partition_leader_epoch;
        let ends = [header.base_offset, header.last_offset()];
        let mut known = ends
            .into_iter()
            .filter_map(|offset| self.epochs.epoch_for_offset(Offset(offset)));
        epoch == -1 || known.all(|known| known.0 == epoch)
    }

    /// Returns the epochs that the batches have, or `None` if they cannot be real. Remote records keep theirs.
    fn epochs_of_batches(&self, current: Option<LeaderEpoch>) -> Result<Option<LeaderEpochCache>, LogFault> {
        let first_batch = self.segments.iter().find(|segment| segment.size() > 0);
        let local_start = first_batch.map_or(self.log_end, |segment| segment.base);
        let earlier = self
            .epochs
            .entries()
            .iter()
            .filter(|entry| entry.start < local_start);
        let mut epochs = LeaderEpochCache::from_entries(earlier.copied());
        let mut previous = -1;
        for segment in &self.segments {
            let mut scanner = segment.scan(0, segment.size(), ReadAhead::Small)?;
            segment.release();
            loop {
                let header = match scanner.next_header() {
                    Ok(Some(found)) => found.header,
                    Ok(None) => break,
                    Err(ScanError::Corrupt { .. }) => return Ok(None),
                    Err(ScanError::Fault(fault)) => return Err(fault),
                };
                let epoch = header.partition_leader_epoch;
                if epoch < previous || current.is_some_and(|current| current.0 < epoch) {
                    return Ok(None);
                }
                if previous < epoch {
                    let _: EpochChange = epochs.assign(LeaderEpoch(epoch), Offset(header.base_offset));
                }
                previous = epoch;
            }
        }
        Ok(Some(epochs))
    }
}
