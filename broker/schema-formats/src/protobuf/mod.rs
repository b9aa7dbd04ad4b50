//! Protobuf, with the syntaxes `proto2` and `proto3`.

mod builtin;
mod compare;
mod convert;
mod options;
mod parse;
mod print;

pub use self::compare::compare;
pub use self::convert::{decode, encode};
pub use self::parse::{ProtobufSchema, parse};
pub use self::print::print;
