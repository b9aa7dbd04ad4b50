//! Compatibility with client libraries, connectors and Apache Kafka's tools, across features.

pub mod admin_tools;
pub mod controller_tools;
pub mod data_tools;
mod error_proxy;
mod expiry;
mod faults;
mod hosts;
mod installed_tools;
mod journal;
mod kcat_and_java;
mod load;
pub mod manual;
mod output_parsers;
pub mod pipelines;
mod schedule;
mod session;
pub mod suite;
mod verdict;
mod worker;
