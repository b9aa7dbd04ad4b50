//! Finds a base offset or a leader epoch that damage has raised. No checksum covers them, and such a batch is in order with
//! the one before it. Recovery would keep it, and truncate the intact batches after it.

use ids::Offset;
use wire::batch::{BatchHeader, HEADER_SIZE};

use super::segments::LogLoader;
use crate::errors::LogFault;
use crate::files::{LazyFile, file_name};
use crate::segment::{BatchScanner, none_if_corrupt};

impl LogLoader<'_> {
    /// Returns what is wrong with a batch that follows the offset `expected`. `scanner` has just read it.
    pub(super) fn find_risen_field(
        &self,
        header: &BatchHeader,
        expected: Offset,
        scanner: &mut BatchScanner,
        next_base: Option<Offset>,
    ) -> Result<Option<String>, LogFault> {
        let next_segment = if scanner.is_at_end() { next_base } else { None };
        if let Some(next) = next_segment
            && expected.0 + i64::from(header.last_offset_delta) < next.0
            && next.0 <= header.last_offset()
        {
            return Ok(Some("a batch has offsets of the next segment".to_owned()));
        }
        let epoch = header.partition_leader_epoch;
        let known = self.epochs.epoch_for_offset(Offset(header.base_offset));
        if epoch <= known.map_or(0, |known| known.0) {
            return Ok(None);
        }
        let following = match next_segment {
            Some(base) => self.first_header_of(base)?,
            None => none_if_corrupt(scanner.peek())?.map(|found| found.header),
        };
        let has_risen = match following {
            Some(following) => (0..epoch).contains(&following.partition_leader_epoch),
            // With a checkpoint, `confirm_epochs` decides. An adopted log may really have later epochs.
            None if !self.rebuild_epochs => false,
            None => {
                (self.options.leader_epoch).is_some_and(|current| known <= Some(current) && current.0 < epoch)
            }
        };
        if has_risen {
            return Ok(Some(format!(
                "a batch has the leader epoch {epoch}, which is too high"
            )));
        }
        Ok(None)
    }

    fn first_header_of(&self, base: Offset) -> Result<Option<BatchHeader>, LogFault> {
        let file = LazyFile::new(self.host.disk.clone(), self.dir.join(file_name(base, ".log")));
        match file.read_prefix(HEADER_SIZE) {
            Err(fault) if fault.is_damage() => Ok(None),
            read => Ok(BatchHeader::parse(&read?).ok()),
        }
    }
}
