//! Failures of store requests, classified by what the caller can do about them.

/// Messages appear in log lines and status tables.
const MESSAGE_CHARS_MAX: usize = 300;

/// A failed request, or a store that cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct StoreError {
    pub kind: StoreErrorKind,
    /// One line without secrets.
    pub message: String,
}

/// The objects that a deletion has left, each with its key and the reason.
pub type Undeleted = Vec<(String, StoreError)>;

/// The class of a [`StoreError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreErrorKind {
    /// The store works and has no such object. A missing bucket or root directory is `Unavailable`.
    NotFound,
    /// A conditional write found an existing object.
    AlreadyExists,
    /// The server responded with 503 or 429.
    Throttled,
    /// The request itself is rejected, so a retry does not help until an operator acts: because of credentials or
    /// permissions, its size, an archived object or an invalid key.
    Denied,
    TimedOut,
    /// Any other failure.
    Unavailable,
}

impl StoreError {
    pub(crate) fn new(kind: StoreErrorKind, message: impl AsRef<str>) -> StoreError {
        let characters = message.as_ref().chars().take(MESSAGE_CHARS_MAX);
        let message = characters.map(|c| if c.is_control() { ' ' } else { c }).collect();
        StoreError { kind, message }
    }

    /// Returns true if a retry may succeed although nobody has changed anything.
    pub fn is_transient(&self) -> bool {
        matches!(
            self.kind,
            StoreErrorKind::Throttled | StoreErrorKind::TimedOut | StoreErrorKind::Unavailable
        )
    }

    pub(crate) fn denied(message: impl AsRef<str>) -> StoreError {
        StoreError::new(StoreErrorKind::Denied, message)
    }
}
