//! A shard that is asked what producers ask, beside a log and partitions that answer when they are told to.

mod bench;
mod ending;
mod epochs;
