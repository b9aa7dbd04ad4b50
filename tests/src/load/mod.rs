//! Load and reading through librdkafka, with everything recorded for the oracle.

pub mod gaps;
pub mod java;
pub mod keyed;
pub mod perf;
pub mod read;
pub mod transactional;
pub mod under_load;
pub mod write;

pub use gaps::Acknowledgements;
pub use read::{TailReader, for_each_record, read_all};
pub use write::{Load, LoadConfig};
