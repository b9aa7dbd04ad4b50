//! The metadata as people look at it: a tree of paths with values, what a batch changed in it, and who did.
//!
//! Must not: show a secret, or know where a history is kept.

mod blame;
mod path;
mod step;
mod tree;

pub use blame::Blame;
pub use path::Path;
pub use step::{Origin, Step};
pub use tree::{Change, changes, values};
