//! A shard that is asked what producers ask, beside a log and partitions that answer when they are told to.
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod bench;
mod ending;
mod epochs;
