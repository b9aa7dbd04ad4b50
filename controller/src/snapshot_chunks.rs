//! Splits an image into chunks for followers and for the history.

use grpc::v1;
use metadata::image::Image;
use metadata::snapshot::snapshot_records;

/// The target size of the records in one chunk.
const CHUNK_BYTES: usize = 256 * 1024;

/// Returns the chunks of an image, built lazily. There is at least one.
pub fn snapshot_chunks(image: &Image) -> impl Iterator<Item = v1::SnapshotPiece> + '_ {
    let mut rest = snapshot_records(image).peekable();
    let mut is_done = false;
    std::iter::from_fn(move || {
        if is_done {
            return None;
        }
        let mut records = Vec::new();
        let mut size_bytes = 0;
        while let Some(record) = rest.next_if(|_| size_bytes < CHUNK_BYTES) {
            let bytes = record.encode();
            size_bytes += bytes.len();
            records.push(bytes);
        }
        is_done = rest.peek().is_none();
        Some(v1::SnapshotPiece {
            next_offset: image.next_offset.0,
            last_term: image.last_term.0,
            records,
            last: is_done,
        })
    })
}
