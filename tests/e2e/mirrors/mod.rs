//! Mirrors from one Millrace cluster to another. `cargo show mirrors` mirrors from Apache Kafka.

mod cutover;
mod source_faults;
