//! Avro, as its Java library reads, prints and compares it.
//!
//! The Rust library of Avro is not used, because it rejects schemas that other registries have stored, drops properties when it
//! prints, and differs from Java in its verdicts.

mod compare;
mod decimal;
mod decode;
mod encode;
mod float;
mod parse;
mod print;
mod types;
mod validate;

pub use self::compare::compare;
pub use self::decode::decode;
pub use self::encode::encode;
pub use self::parse::parse;
pub use self::print::{print, print_resolved};
pub use self::types::AvroSchema;
pub use self::validate::{check_defaults, check_new};
