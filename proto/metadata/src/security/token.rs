//! Delegation tokens (R4.60). The metadata has no token's HMAC: a node derives it from the ID and its secret key.

use bytes::Bytes;

use crate::principal::Principal;

/// The key with the secret from which HMACs are derived. Without it, tokens are disabled.
pub const TOKEN_SECRET_KEY: &str = "delegation.token.secret.key";

/// A delegation token. Its times are in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "TokenInformation")]
pub struct DelegationToken {
    pub owner: Principal,
    pub requester: Principal,
    pub renewers: Vec<Principal>,
    pub issue_ms: i64,
    /// Never after `max_ms`.
    pub expiry_ms: i64,
    pub max_ms: i64,
    /// The SHA-256 hash of the HMAC, by which requests name the token.
    pub fingerprint: Bytes,
}

impl DelegationToken {
    /// Returns true if the token can no longer be used or renewed.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expiry_ms < now_ms
    }

    /// Returns true if the principal may renew and expire the token.
    pub fn is_renewable_by(&self, principal: &Principal) -> bool {
        self.owner == *principal || self.renewers.contains(principal)
    }

    /// Returns the owner, the requester and the renewers.
    pub fn principals(&self) -> impl Iterator<Item = &Principal> {
        [&self.owner, &self.requester].into_iter().chain(&self.renewers)
    }
}
