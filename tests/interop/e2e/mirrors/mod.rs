//! Mirrors from one Millrace cluster to another. `cargo show mirrors` mirrors from Apache Kafka.

mod cutover;
mod fixture;
mod security;
mod source_faults;
mod storage;
