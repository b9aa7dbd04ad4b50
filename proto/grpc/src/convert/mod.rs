//! Conversions between gRPC messages and the types of `metadata` and `findings`. An invalid message gives a readable error, with which
//! the service rejects it.

pub mod broker_report;
mod config;
pub mod controller_status;
mod endpoint;
mod finding;
mod levels;
mod load_report;
mod logs;
mod loss;
mod node;
mod rollback;
mod topic;
mod witness_report;

pub use levels::{controller_features, feature_ranges, supported_features};
pub use loss::losses;
pub use topic::parse_partition;

/// An invalid field in a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct MalformedField {
    pub field: &'static str,
    pub problem: String,
}

impl MalformedField {
    /// Creates an error for a field.
    #[must_use]
    pub fn new(field: &'static str, problem: impl std::fmt::Display) -> Self {
        Self {
            field,
            problem: problem.to_string(),
        }
    }
}

/// Parses an ID in its text form.
///
/// # Errors
/// [`MalformedField`] if the text is not a valid ID.
pub fn parse_id(field: &'static str, text: &str) -> Result<ids::Uuid, MalformedField> {
    text.parse()
        .map_err(|problem| MalformedField::new(field, format!("{:?}: {problem}", text)))
}
