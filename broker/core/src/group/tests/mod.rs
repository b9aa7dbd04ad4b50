//! Groups by hand: what is asked, what is written, what time does.

mod compacted;
mod expiry;
mod failover;
pub(crate) mod fixture;
mod membership;
mod offsets;
mod static_members;
mod txn_offsets;
