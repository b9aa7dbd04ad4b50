//! What is kept of a user's password: enough to check it, not enough to log in with.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use imbl::OrdMap;

/// The fewest iterations that are taken (R4.40).
pub const ITERATIONS_MIN: i32 = 4_096;
/// The most.
pub const ITERATIONS_MAX: i32 = 16_384;

/// Which hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScramMechanism {
    /// `SCRAM-SHA-256`.
    Sha256 = 1,
    /// `SCRAM-SHA-512`.
    Sha512 = 2,
}

impl ScramMechanism {
    /// Both, by their numbers.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// Kafka's number for it.
    #[must_use]
    pub const fn number(self) -> i8 {
        self as i8
    }

    /// The mechanism of a number, if there is one.
    #[must_use]
    pub fn from_number(number: i8) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|mechanism| mechanism.number() == number)
    }

    /// How long its keys are.
    #[must_use]
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }

    /// Its name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }
}

/// What a user logs in with by one mechanism.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "ScramCredentialData")]
pub struct ScramCredential {
    /// Told to whoever logs in.
    pub salt: Bytes,
    /// Checks what he proves.
    pub stored_key: Bytes,
    /// Proves to him that he is where he wants to be.
    pub server_key: Bytes,
    /// How often his password is hashed.
    pub iterations: i32,
}

/// Whoever has the keys can try passwords, or pretend to be this cluster: they are never shown.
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
    /// Sets or removes one.
    pub fn set(&mut self, user: &str, mechanism: ScramMechanism, credential: Option<ScramCredential>) {
        let mut credentials = self.0.get(user).cloned().unwrap_or_default();
        match credential {
            Some(credential) => Arc::make_mut(&mut credentials).insert(mechanism, credential),
            None => Arc::make_mut(&mut credentials).remove(&mechanism),
        };
        match credentials.is_empty() {
            true => self.0.remove(user),
            false => self.0.insert(user.to_owned(), credentials),
        };
    }

    pub(super) fn count_changes(&self, after: &Self) -> usize {
        self.0.diff(&after.0).count()
    }

    /// All of a user.
    #[must_use]
    pub fn for_user(&self, user: &str) -> Option<&BTreeMap<ScramMechanism, ScramCredential>> {
        self.0.get(user).map(AsRef::as_ref)
    }

    /// That of a user for one mechanism.
    #[must_use]
    pub fn get(&self, user: &str, mechanism: ScramMechanism) -> Option<&ScramCredential> {
        self.for_user(user)?.get(&mechanism)
    }

    /// Every user with his credentials, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &BTreeMap<ScramMechanism, ScramCredential>)> {
        self.0
            .iter()
            .map(|(user, credentials)| (user.as_str(), credentials.as_ref()))
    }
}
