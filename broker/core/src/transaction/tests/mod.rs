//! A shard that is asked what producers ask, beside a log and partitions that answer when they are told to.

mod epochs;
mod fixture;
mod markers;
