//! What coordinators of every kind are to a shell: a [`Post`] for each partition of their internal topics that this broker leads,
//! which is loaded, asked, and told what became of its writes.
//!
//! Decisions are [`crate::group`]'s and [`crate::transaction`]'s. Must not: make one, or read a log.

mod kinds;
mod place;
mod post;
#[cfg(test)]
mod tests;

pub use kinds::{Effect, Entry, Record, Reply, Request, Settings, Shard};
pub use place::{Kind, OFFSETS, TRANSACTIONS, coordinated_by, partition_of, place_of};
pub use post::{
    Committed, Post, PostChange, Posts, Unanswered, committed, leads, load_end, outcome_of, pause, unappended,
};
