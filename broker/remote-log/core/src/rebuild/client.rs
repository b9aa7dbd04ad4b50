//! The access to the store that a rebuild needs. The caller blocks in these calls.

use std::ops::Range;

use bytes::Bytes;

/// Enough for the directory of most packs and WAL objects.
const OBJECT_START_BYTES: u64 = 64 * 1024;

/// A failed request, or an object that this release cannot read. The rebuild has then changed nothing that is in use.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct RebuildError(pub String);

/// An object store.
pub trait RebuildClient {
    /// Returns all keys under a prefix, with the sizes of their objects.
    ///
    /// # Errors
    /// The request failed.
    fn list(&mut self, prefix: &str) -> Result<Vec<(String, u64)>, RebuildError>;

    /// Returns as much of the range as the object has, or `None` if it does not exist.
    ///
    /// # Errors
    /// The request failed.
    fn get(&mut self, key: &str, range: Range<u64>) -> Result<Option<Bytes>, RebuildError>;

    /// Writes the concatenated parts.
    ///
    /// # Errors
    /// The request failed.
    fn put(&mut self, key: &str, parts: Vec<Bytes>) -> Result<(), RebuildError>;

    /// Reports how many segments have been verified.
    fn report_progress(&mut self, _verified: usize, _segments: usize) {}
}

/// Returns as much of an object as `needed_bytes` asks for after seeing its start, or `None` if it has been deleted.
pub(super) fn read_object_start(
    client: &mut dyn RebuildClient,
    key: &str,
    needed_bytes: fn(&[u8]) -> u64,
) -> Result<Option<Bytes>, RebuildError> {
    let mut requested = OBJECT_START_BYTES;
    loop {
        let Some(start) = client.get(key, 0..requested)? else {
            return Ok(None);
        };
        let needed = needed_bytes(&start);
        if needed <= requested || (start.len() as u64) < requested {
            return Ok(Some(start));
        }
        requested = needed;
    }
}
