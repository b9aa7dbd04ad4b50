//! The rules of the schema registry: Confluent's REST API over the records of the topic `_schemas`.
//!
//! ```text
//!  records of _schemas ─apply─► Registry ─┐
//!                                         ├─ api::handle ─► the response, and the records to append first
//!  a request and its permissions ─────────┘
//! ```
//! This crate is pure. Only applying a record changes the state, so every broker that has read the topic gives the same responses.
#![deny(clippy::unwrap_used)]

pub mod api;
mod contract;
mod error;
mod highest_ids;
mod lost_ids;
mod permissions;
mod printed;
mod record;
mod schema;
mod scopes;
mod settings;
mod state;
mod subject;
mod validation;

pub use error::{ApiError, ErrorKind};
pub use highest_ids::HighestIds;
pub use permissions::Permissions;
pub use record::Record;
pub use state::{Damage, Registry};
pub use validation::IdCheck;
