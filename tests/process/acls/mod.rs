//! ACLs: what each request requires, and how ACLs are stored and reach the brokers.

mod authorization;
pub mod costs;
mod create_topics;
pub mod kafka_tools;
mod propagation;
mod reload;
mod share_group_cases;
mod smoke;
mod storage;
mod streams_group_cases;
pub mod table;
mod transaction_cases;
pub mod transactions;
