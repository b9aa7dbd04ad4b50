//! Load and reading through librdkafka, with everything recorded for the oracle.

pub mod java;
pub mod keyed;
pub mod read;
pub mod under_load;
pub mod write;

pub use read::{TailReader, for_each_record, read_all};
pub use write::{Load, LoadConfig, SendHistory};
