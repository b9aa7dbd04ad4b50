//! Protobuf, with the syntaxes `proto2` and `proto3`.

mod assignments;
mod builtin;
mod compare;
mod declared;
mod decode;
mod defaults;
mod encode;
mod indexes;
mod layout;
mod link;
mod literals;
mod numbers;
mod options;
mod parse;
mod print;
mod schema;
mod walk;
mod well_known;

pub use self::compare::compare;
pub use self::decode::decode;
pub use self::encode::encode;
pub use self::parse::parse;
pub use self::print::print;
pub use self::schema::ProtobufSchema;
