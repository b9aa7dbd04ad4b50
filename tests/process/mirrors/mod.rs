//! Mirrors of another Millrace cluster or of Apache Kafka.

mod compaction;
pub mod comparison;
mod cutover;
mod differences;
pub mod fixture;
mod from_kafka;
mod groups;
mod load;
mod lost_source;
mod manual;
mod offsets;
mod planning;
mod running_producers;
mod security;
mod selection;
mod smoke;
mod source_faults;
mod speed;
mod storage;
pub mod suite;
mod way_back;
