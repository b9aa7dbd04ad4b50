//! A JSON value that keeps the order of an object's members, which is part of a schema's identity, and the value of each number.

mod number;
mod read;
mod value;
mod write;

pub use self::number::Number;
pub use self::value::{Json, Members};
