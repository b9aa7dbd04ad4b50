//! Mirrors from one Millrace cluster to another. `cargo show mirrors` mirrors from Apache Kafka.

mod cutover;
mod selection;
mod source_faults;
