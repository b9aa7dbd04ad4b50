//! The size up to which a coordinator joins records into one batch. A batch that the log rejects for its size would be
//! rejected again on every retry.

/// The largest batch that a coordinator builds from several writes.
const JOINED_BYTES_MAX: usize = 256 << 10;
/// The largest write of tombstones, unless a single one is larger.
pub const TOMBSTONES_BYTES_MAX: usize = 16_000;
/// The maximum size of a record in a batch, excluding its names, or its key and value.
const RECORD_OVERHEAD_BYTES: usize = 32;

/// The size limit for joining records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchLimit(usize);

impl Default for BatchLimit {
    fn default() -> Self {
        Self(JOINED_BYTES_MAX)
    }
}

impl BatchLimit {
    /// Returns the limit for a log that accepts batches of up to `batch_bytes_max`. Half of that leaves room for the
    /// batch header, and for compression that enlarges the records.
    #[must_use]
    pub fn for_log(batch_bytes_max: u32) -> Self {
        Self((batch_bytes_max as usize / 2).min(JOINED_BYTES_MAX))
    }

    /// Returns true if records with keys and values of these sizes may join a batch that has `used_bytes`.
    #[must_use]
    pub fn has_room(self, used_bytes: usize, sizes: impl Iterator<Item = usize>) -> bool {
        used_bytes + sizes.map(|size| RECORD_OVERHEAD_BYTES + size).sum::<usize>() <= self.0
    }

    /// Returns how many of the first records, with keys and values of these sizes, fit into an empty batch.
    pub fn count_fitting(self, sizes: impl Iterator<Item = usize>) -> usize {
        let mut used_bytes = 0;
        let fits = |size: &usize| {
            used_bytes += RECORD_OVERHEAD_BYTES + size;
            used_bytes <= self.0
        };
        sizes.take_while(fits).count()
    }

    /// Splits tombstones into batches of one write each, keeping their order.
    pub fn split_tombstones<T>(self, tombstones: Vec<T>, name_bytes: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
        let mut batches: Vec<Vec<T>> = Vec::new();
        let mut size: usize = 0;
        for tombstone in tombstones {
            let more = RECORD_OVERHEAD_BYTES + name_bytes(&tombstone);
            match batches.last_mut() {
                Some(batch) if size + more <= self.0.min(TOMBSTONES_BYTES_MAX) => batch.push(tombstone),
                _ => {
                    batches.push(vec![tombstone]);
                    size = 0;
                }
            }
            size += more;
        }
        batches
    }
}
