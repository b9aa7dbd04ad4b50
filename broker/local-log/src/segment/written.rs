//! The end of a segment that this process has written, and that has stayed in the page cache since. Only those bytes
//! are sent to readers unchecked.

use host::{CacheGeneration, File};

use super::{Cached, Segment};

#[derive(Debug, Default)]
pub(super) struct Written {
    /// The first such position, and the generation in which the bytes from there on were written.
    since: Option<(u32, CacheGeneration)>,
    /// There was an append since the segment last forgot its appends, so its last page is still cached.
    pub is_appending: bool,
}

impl Written {
    /// Returns the state after a truncation to `size`.
    pub(super) fn up_to(&self, size: u32) -> Written {
        Written {
            since: self.since.filter(|(start, _)| *start <= size),
            is_appending: false,
        }
    }
}

impl Segment {
    /// Call it before each append.
    pub(crate) fn prepare_write(&self, file: &dyn File) {
        let mut written = self.written.lock();
        if written.is_appending {
            return;
        }
        written.is_appending = true;
        // If the last page was evicted, the append loads it from the disk.
        let end = self.size();
        let last_byte = end.saturating_sub(1);
        let current = file.cache_generation(last_byte.into(), (end - last_byte).into());
        if written
            .since
            .is_none_or(|(_, generation)| Some(generation) != current)
        {
            written.since = file.cache_generation(0, 0).map(|generation| (end, generation));
        }
    }

    /// Returns true if these bytes cannot have come from the disk.
    pub(crate) fn is_as_written(&self, file: &dyn File, position: u32, size: u32, cached: &Cached) -> bool {
        let since = self.written.lock().since;
        let Some((_, generation)) = since.filter(|(start, _)| *start <= position) else {
            return false;
        };
        if *cached != Cached::Unknown {
            return true;
        }
        match file.cache_generation(position.into(), size.into()) {
            Some(current) if current == generation => true,
            Some(current) => {
                self.written.lock().since = Some((self.size(), current));
                false
            }
            None => false,
        }
    }
}
