//! A transactional producer on raw requests, and the measurements of a load.

pub mod gaps;
pub mod perf;
pub mod transactional;

pub use gaps::Acknowledgements;
