//! The compaction progress of a log, and the cancellation of its running pass.

use host::WallMs;

use crate::cleaner::CancelToken;
use ids::Offset;

/// The owner's compaction state of a log.
#[derive(Debug, Default)]
pub(super) struct CleanerState {
    /// Below this offset, no key has two records. Never above the recovery point.
    pub first_dirty_offset: Offset,
    pub delete_horizon: DeleteHorizon,
    pub cancel_token: CancelToken,
}

/// The time when the last tombstone or marker in the clean part may be removed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum DeleteHorizon {
    #[default]
    None,
    At(WallMs),
    /// An earlier process compacted the log and left no valid `delete-horizon` file.
    Unknown,
}

impl CleanerState {
    /// Cancels the running pass, whose view of the log is outdated.
    pub(super) fn abort(&mut self) {
        self.cancel_token.renew();
    }

    /// Records that the log was truncated to `end`.
    pub(super) fn truncate_to(&mut self, end: Offset) {
        self.abort();
        self.first_dirty_offset = self.first_dirty_offset.min(end);
    }

    pub(super) fn is_being_cleaned(&self) -> bool {
        self.cancel_token.is_shared()
    }

    pub(super) fn is_current(&self, token: &CancelToken) -> bool {
        self.cancel_token.ptr_eq(token)
    }
}

impl Drop for CleanerState {
    fn drop(&mut self) {
        self.cancel_token.cancel();
    }
}
