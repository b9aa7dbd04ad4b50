//! The records of streams groups in `__consumer_offsets`.

mod assignments;
mod entries;
#[cfg(test)]
mod tests;
mod topology;

pub use self::entries::{KINDS, decode, encode};
