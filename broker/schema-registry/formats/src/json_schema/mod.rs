//! JSON Schema, from draft 4 to 2020-12.
//!
//! Whether one schema accepts all values of another cannot be decided in general. The comparison says "compatible" only where it
//! has a proof, so a harmless change inside `if` or `not` is rejected.

mod alternatives;
mod chains;
mod compare;
mod equality;
mod keywords;
mod model;
mod objects;
mod parse;
mod references;
mod scalars;

pub use self::chains::longest_chain;
pub use self::compare::compare;
pub use self::model::JsonSchema;
pub use self::parse::parse;
