//! An image in the pieces that followers are sent, and that the history keeps.

use metadata::image::Image;
use metadata::snapshot::snapshot_records;
use millrace_proto::v1;

/// Records in one piece.
const CHUNK_BYTES: usize = 256 * 1024;

/// At least one; each is made when it is asked for.
pub fn snapshot_chunks(image: &Image) -> impl Iterator<Item = v1::SnapshotPiece> + '_ {
    let mut rest = snapshot_records(image).peekable();
    let mut is_done = false;
    std::iter::from_fn(move || {
        if is_done {
            return None;
        }
        let (mut records, mut size_bytes) = (Vec::new(), 0);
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
