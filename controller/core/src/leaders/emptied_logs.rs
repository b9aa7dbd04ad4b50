//! Ranks logs against those that have no leader epoch, although they do not end at offset 0.
//!
//! A follower has such a log after it has restarted at its leader's log start offset. By epoch alone it would rank last,
//! and the winner would assign committed offsets a second time.

use metadata::image::{LogEndPosition, Partition};

/// The highest offset below which a log without a leader epoch knows every record to be committed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EmptiedEnd(i64);

impl EmptiedEnd {
    /// Takes the end and the high watermark of each log.
    pub(crate) fn new(logs: impl Iterator<Item = (LogEndPosition, i64)>) -> Self {
        let emptied = logs.filter(|(log, _)| log.last_epoch.is_none());
        let ends = emptied.map(|(log, high_watermark)| log.end_offset.min(high_watermark));
        Self(ends.max().unwrap_or(0))
    }

    /// Returns true if `log` lacks committed offsets. After an unclean election, the shorter log may be the newer one.
    pub(crate) fn is_ahead_of(self, log: LogEndPosition, state: &Partition) -> bool {
        log.end_offset < self.0
            && state
                .last_unclean_epoch
                .is_none_or(|epoch| log.last_epoch < Some(epoch))
    }
}
