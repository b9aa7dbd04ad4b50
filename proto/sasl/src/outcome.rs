//! What comes of a login where it is judged.
//!
//! What must never be in it: how it is judged.

use host::WallMs;
use metadata::principal::Principal;

/// Who has logged in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthenticatedUser {
    /// As whom.
    pub principal: Principal,
    /// When his token ends, if he has one.
    pub expires_at: Option<WallMs>,
}

/// Why somebody has not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// What he is told; it does not say whether the user exists.
    pub client_message: String,
    /// What the operator is told.
    pub reason: String,
    /// Who he says that he is, where he said it.
    pub user: Option<String>,
}

/// What a token is answered with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaslStep {
    /// Send this, and wait for the next.
    Challenge(Vec<u8>),
    /// Send this; he is in.
    Authenticated(Vec<u8>, AuthenticatedUser),
    /// He is not, and it is over.
    Rejected(Refusal),
}
