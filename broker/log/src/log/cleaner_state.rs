//! How far a log is compacted, and whether the cleaning that is on its way is still wanted.

use host::WallMs;

use crate::cleaner::CancelToken;
use ids::Offset;

/// What the owner knows of the compaction of its log.
#[derive(Debug, Default)]
pub(super) struct CleanerState {
    /// Before this no key has two records. Never behind the recovery point.
    pub first_dirty_offset: Offset,
    pub delete_horizon: DeleteHorizon,
    pub cancel_token: CancelToken,
}

/// When the last tombstone or marker in the clean part may go.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum DeleteHorizon {
    #[default]
    None,
    At(WallMs),
    /// Somebody else cleaned, and before this time.
    SetBefore(WallMs),
}

impl CleanerState {
    /// A cleaning that is on its way knows a log that is no more.
    pub(super) fn abort(&mut self) {
        std::mem::take(&mut self.cancel_token).cancel();
    }

    /// Everything from `end` on is gone.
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
