//! Transactions, from both of their sides: what holds a partition, and what coordinators know. Nothing here changes a
//! cluster, not even by making `__transaction_state`.
//!
//! Imports run down this list: `brokers` asks several at once; `holds` are what leaders say, `known` what coordinators say;
//! `roll_call` makes sure that no coordinator and no id was missed; `verdict` puts both sides together.

pub mod coordinator_state;
mod fan_out;
pub mod hanging;
pub mod open;
mod probe;

pub use fan_out::BrokerFanOut;
