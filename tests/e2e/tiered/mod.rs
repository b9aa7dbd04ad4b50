//! Tiered storage on real brokers, with a directory as the store.

mod commands;
mod limits;
mod reads;
