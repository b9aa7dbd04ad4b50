//! How far a log is compacted, and whether the cleaning that is on its way is still wanted.

use host::WallMs;

use crate::cleaner::Wanted;
use ids::Offset;

/// What the owner knows of the compaction of its log.
#[derive(Debug, Default)]
pub(super) struct Cleanliness {
    /// Before this no key has two records. Never behind the recovery point.
    pub upto: Offset,
    pub horizon: Horizon,
    pub wanted: Wanted,
}

/// When the last tombstone or marker in the clean part may go.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Horizon {
    #[default]
    None,
    At(WallMs),
    /// Somebody else cleaned, and before this time.
    SetBefore(WallMs),
}

impl Cleanliness {
    /// A cleaning that is on its way knows a log that is no more.
    pub(super) fn call_off(&mut self) {
        std::mem::take(&mut self.wanted).call_off();
    }

    /// Everything from `end` on is gone.
    pub(super) fn cut(&mut self, end: Offset) {
        self.call_off();
        self.upto = self.upto.min(end);
    }

    pub(super) fn is_being_cleaned(&self) -> bool {
        self.wanted.is_held()
    }

    pub(super) fn wants(&self, cleaning: &Wanted) -> bool {
        self.wanted.is(cleaning)
    }
}

impl Drop for Cleanliness {
    fn drop(&mut self) {
        self.wanted.call_off();
    }
}
