//! Control plane operations: feature levels, elections, metadata history and `explain`.

pub mod levels;
