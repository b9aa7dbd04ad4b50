//! The APIs of classic, consumer and streams groups, their committed offsets and their lag. [`groups_core`] makes the decisions.
#![deny(clippy::unwrap_used)]

pub mod activity;
pub mod handlers;
pub mod lag;
pub mod sampled;
