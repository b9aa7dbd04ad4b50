//! The byte formats of the objects. A released format version never changes; a new one needs a feature level.
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

mod copy_job;
mod found_segment;
mod frame;
mod identity;
mod manifest;
mod pack;
mod segment;
mod segment_parts;
mod wal;

pub use self::copy_job::{CopiedSegment, CopyJob};
pub(crate) use self::found_segment::FoundSegment;
pub use self::frame::{FormatError, directory_bytes};
pub use self::identity::StoreIdentity;
pub use self::manifest::{Cleaned, Manifest, Page, PageEntry, SegmentEntry, Summary};
pub use self::pack::{PackDirectory, PackItem, PackedManifest, PackedSegment};
pub use self::segment::{Chunk, SegmentIndex, decode_snapshot};
pub(crate) use self::segment_parts::SegmentParts;
pub use self::wal::{WalDirectory, WalObject, WalSlice};
