//! Mirrors from one Millrace cluster to another. `cargo acceptance mirrors` mirrors from Apache Kafka.

mod cutover;
mod fixture;
mod security;
mod source_faults;
mod storage;
