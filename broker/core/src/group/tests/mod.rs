//! Groups by hand: what is asked, what is written, what time does.
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

pub(crate) mod bench;
mod compacted;
mod expiry;
mod membership;
mod offsets;
mod staged;
mod statics;
mod succession;
