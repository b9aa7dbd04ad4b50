//! Mirrors from one Millrace cluster to another. `cargo acceptance mirrors` mirrors from Apache Kafka.

mod compaction;
mod cutover;
mod differences;
mod offsets;
mod planning;
mod selection;
mod source_faults;
mod way_back;
