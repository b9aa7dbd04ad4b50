//! Decides when the store needs a new copy of the metadata. A cluster in which nothing changes needs none.

use std::sync::Arc;
use std::time::Duration;

use ids::{MetadataOffset, Moment};
use metadata::delta::Delta;
use metadata::image::Image;

/// Changes to topics, configurations and access rules are copied after this time, which combines a burst of them.
const URGENT_DELAY: Duration = Duration::from_millis(500);

/// Changes that the newest copy lacks.
#[derive(Clone, Copy, Debug)]
struct Uncopied {
    since: Moment,
    /// A copy with this next offset has them all.
    upto: MetadataOffset,
}

#[derive(Debug, Default)]
pub(super) struct CopySchedule {
    seen: Arc<Image>,
    urgent: Option<Uncopied>,
    routine: Option<Uncopied>,
    /// An image with this next offset shows every deletion of a topic whose objects may remain.
    pub topics_deleted_at: Option<MetadataOffset>,
}

impl CopySchedule {
    pub(super) fn observe(&mut self, image: &Arc<Image>, now: Moment) {
        let before = std::mem::replace(&mut self.seen, Arc::clone(image));
        let mut delta = Delta::between(&before, image);
        let is_new_copy = delta.object_store.take().is_some();
        let is_urgent = !(delta.topics_created.is_empty()
            && delta.topics_deleted.is_empty()
            && delta.configs.is_empty()
            && delta.security.is_none());
        // A process cannot know which topics were deleted before it started.
        if before.is_empty() || !delta.topics_deleted.is_empty() {
            self.topics_deleted_at = Some(image.next_offset);
        }
        let copied = image.remote.store.map(|store| store.copied_offset);
        for (uncopied, has_changed) in [
            (&mut self.urgent, is_urgent),
            (&mut self.routine, !delta.is_empty()),
        ] {
            let since = if is_new_copy {
                now
            } else {
                uncopied.map_or(now, |changes| changes.since)
            };
            let upto = if has_changed {
                Some(image.next_offset)
            } else {
                uncopied.map(|changes| changes.upto)
            };
            *uncopied = upto
                .filter(|upto| copied < Some(*upto))
                .map(|upto| Uncopied { since, upto });
        }
    }

    pub(super) fn due_at(&self, routine_delay: Duration) -> Option<Moment> {
        let urgent = self.urgent.map(|change| change.since.after(URGENT_DELAY));
        urgent
            .into_iter()
            .chain(self.routine.map(|change| change.since.after(routine_delay)))
            .min()
    }
}
