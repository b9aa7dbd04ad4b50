//! The errors of the REST API.

use schema_formats::SchemaError;
use serde_json::json;

/// An error code. Its first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub enum ErrorKind {
    BadRequest = 400,
    Unauthenticated = 401,
    UnknownPath = 404,
    MethodNotAllowed = 405,
    RequestTimeout = 408,
    RequestTooLarge = 413,
    UnsupportedMediaType = 415,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoSubjectConfig = 40408,
    NoSubjectMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidConfig = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    IdMismatch = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
    ContextNotEmpty = 42211,
    Store = 50001,
    Timeout = 50002,
    Forwarding = 50003,
    NoLeader = 50004,
}

/// The reason why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub kind: ErrorKind,
    pub message: String,
}

impl ErrorKind {
    /// Creates an error of this kind.
    pub fn because(self, message: impl Into<String>) -> ApiError {
        ApiError {
            kind: self,
            message: message.into(),
        }
    }
}

impl ApiError {
    /// Returns the HTTP status.
    pub const fn status(&self) -> u16 {
        match self.kind as u16 {
            code @ ..1000 => code,
            code => code / 100,
        }
    }

    /// Returns the body of the response.
    pub fn body(&self) -> String {
        json!({ "error_code": self.kind as u16, "message": self.message }).to_string()
    }
}

impl From<SchemaError> for ApiError {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Invalid(reason) => {
                ErrorKind::InvalidSchema.because(format!("invalid schema: {reason}"))
            }
            SchemaError::TooLarge(_) | SchemaError::TooComplex => {
                ErrorKind::TooLarge.because(error.to_string())
            }
        }
    }
}
