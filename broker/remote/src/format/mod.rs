//! The byte formats of the objects. A released format version never changes; a new one needs a feature level.

mod frame;
mod identity;
mod manifest;
mod segment;
mod wal;

pub use self::frame::FormatError;
pub use self::identity::StoreIdentity;
pub use self::manifest::{Cleaned, Manifest, Page, PageEntry, SegmentEntry, Summary};
pub use self::segment::{Chunk, CopiedSegment, CopyJob, SegmentIndex, decode_snapshot};
pub use self::wal::{WalDirectory, WalObject, WalSlice};
