//! Avro, Protobuf and JSON Schema: parsing, printing, compatibility, and the conversion of records to and from JSON.
//!
//! This crate is pure. It knows no subject, and gets every referenced schema from its caller.
#![deny(clippy::unwrap_used)]

mod avro;
mod comments;
pub mod decimal;
pub mod framing;
mod incompatibility;
pub mod json;
mod json_schema;
mod limits;
mod parsed;
mod protobuf;
mod source;

pub use incompatibility::{CompatibilityPolicy, Incompatibility, LISTED_MAX};
pub use limits::{Budget, SCHEMA_BYTES_MAX, SchemaError};
pub use parsed::{JsonValue, ParsedSchema};
pub use source::{Import, Normalization, SchemaType};
