//! Conversions between messages and the types of `metadata`. What a message says wrongly is told in words, for the
//! service to refuse.

mod config;
mod endpoint;
mod levels;
mod logs;
mod topic;
mod witness_report;

pub use levels::{controller_features, feature_ranges, supported_features};
pub use topic::parse_partition;

/// A field that does not say what it must.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct MalformedField {
    /// Which field.
    pub field: &'static str,
    /// What is wrong with it.
    pub problem: String,
}

impl MalformedField {
    /// A complaint about a field.
    #[must_use]
    pub fn new(field: &'static str, problem: impl std::fmt::Display) -> Self {
        Self {
            field,
            problem: problem.to_string(),
        }
    }
}

/// Reads an id in its text form.
///
/// # Errors
/// [`MalformedField`] when it is none.
pub fn parse_id(field: &'static str, text: &str) -> Result<ids::Uuid, MalformedField> {
    text.parse()
        .map_err(|problem| MalformedField::new(field, format!("{:?}: {problem}", text)))
}
