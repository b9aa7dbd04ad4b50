//! The error of the APIs of consumer, share and streams groups.

use groups_core::Refusal;
use groups_core::error_codes::code_for_group;
use wire::ErrorCode;

/// An error code with its message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApiError {
    pub code: ErrorCode,
    pub message: Option<String>,
}

impl ApiError {
    /// Creates an error with a message.
    pub fn new(code: ErrorCode, message: impl ToString) -> Self {
        Self {
            code,
            message: Some(message.to_string()),
        }
    }

    /// Creates the error for an unknown group of any type. Kafka's tools print its message, and scripts look for it.
    pub fn group_not_found(group: &str) -> Self {
        Self::new(ErrorCode::GROUP_ID_NOT_FOUND, format!("Group {group} not found."))
    }
}

impl From<ErrorCode> for ApiError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        Self::new(code_for_group(refusal), refusal)
    }
}
