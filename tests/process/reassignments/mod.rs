//! Partition reassignments that an operator starts, and adding and draining brokers.

mod commands;
pub mod drains;
mod smoke;
