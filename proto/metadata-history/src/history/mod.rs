//! A human-readable view of the metadata: a tree of paths and values, the changes of each batch, and their authors.
//!
//! This module must not show a secret, or know where the history is stored.

mod blame;
mod path;
mod step;
mod tree;

pub use blame::Blame;
pub use path::Path;
pub use step::{Origin, Step};
pub use tree::{Change, changes, values};
