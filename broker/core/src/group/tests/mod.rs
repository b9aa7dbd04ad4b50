//! Groups by hand: what is asked, what is written, what time does.

pub(crate) mod bench;
mod compacted;
mod expiry;
mod membership;
mod offsets;
mod staged;
mod statics;
mod succession;
