//! Stored SCRAM credentials. They suffice to verify a password, but not to authenticate with.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use imbl::OrdMap;

/// The minimum number of iterations (R4.40).
pub const ITERATIONS_MIN: i32 = 4_096;
/// The maximum number of iterations.
pub const ITERATIONS_MAX: i32 = 16_384;

/// A SCRAM mechanism, defined by its hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScramMechanism {
    /// `SCRAM-SHA-256`.
    Sha256 = 1,
    /// `SCRAM-SHA-512`.
    Sha512 = 2,
}

impl ScramMechanism {
    /// Both mechanisms, ordered by number.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// Returns Kafka's number for the mechanism.
    #[must_use]
    pub const fn number(self) -> i8 {
        self as i8
    }

    /// Returns the mechanism with this number, if there is one.
    #[must_use]
    pub fn from_number(number: i8) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|mechanism| mechanism.number() == number)
    }

    /// Returns the key length in bytes.
    #[must_use]
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }

    /// Returns the SASL name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }
}

/// A user's credential for one SCRAM mechanism.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "ScramCredentialData")]
pub struct ScramCredential {
    /// Sent to the client during authentication.
    pub salt: Bytes,
    /// Verifies the client's proof.
    pub stored_key: Bytes,
    /// Proves the server's identity to the client.
    pub server_key: Bytes,
    /// The number of hash iterations.
    pub iterations: i32,
}

/// Hides the keys, because they allow offline password guessing and impersonating the cluster.
impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// The credentials of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ScramImage")]
pub struct ScramCredentials(OrdMap<String, Arc<BTreeMap<ScramMechanism, ScramCredential>>>);

impl ScramCredentials {
    /// Sets or removes one credential.
    pub fn set(&mut self, user: &str, mechanism: ScramMechanism, credential: Option<ScramCredential>) {
        let mut credentials = self.0.get(user).cloned().unwrap_or_default();
        match credential {
            Some(credential) => Arc::make_mut(&mut credentials).insert(mechanism, credential),
            None => Arc::make_mut(&mut credentials).remove(&mechanism),
        };
        if credentials.is_empty() {
            self.0.remove(user)
        } else {
            self.0.insert(user.to_owned(), credentials)
        };
    }

    pub(super) fn count_changes(&self, after: &Self) -> usize {
        self.0.diff(&after.0).count()
    }

    /// Returns all credentials of a user.
    #[must_use]
    pub fn for_user(&self, user: &str) -> Option<&BTreeMap<ScramMechanism, ScramCredential>> {
        self.0.get(user).map(AsRef::as_ref)
    }

    /// Returns a user's credential for one mechanism.
    #[must_use]
    pub fn get(&self, user: &str, mechanism: ScramMechanism) -> Option<&ScramCredential> {
        self.for_user(user)?.get(&mechanism)
    }

    /// Returns every user with its credentials, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &BTreeMap<ScramMechanism, ScramCredential>)> {
        self.0
            .iter()
            .map(|(user, credentials)| (user.as_str(), credentials.as_ref()))
    }
}
