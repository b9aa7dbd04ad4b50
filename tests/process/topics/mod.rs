//! Creating, changing and deleting topics, internal topics, policies, and the cost of many partitions.

pub mod admin;
mod internal_topics;
mod policies;
pub mod scale;
mod smoke;
pub mod suite;
