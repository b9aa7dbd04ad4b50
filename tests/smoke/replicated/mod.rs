//! Tests that share three brokers with a directory as their object store. Each has its own topics and groups, and none stops a
//! node.

mod fixture;
mod groups;
mod operations;
mod records;
