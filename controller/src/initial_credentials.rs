//! The cluster's initial users from `initial.scram.credentials`, hashed once at startup.
//!
//! Controllers authenticate each other with these until the metadata has them. This module must not keep a password.
//! This module also must not decide when the initial credentials are written. The driver decides when to write the
//! credentials.

use config::{InitialCredential, InitialSecret};
use host::Entropy;
use metadata::security::{ScramCredential, ScramMechanism};

/// The hashed initial SCRAM credentials.
#[derive(Clone, Debug, Default)]
pub struct InitialCredentials(Vec<(String, ScramMechanism, ScramCredential)>);

impl InitialCredentials {
    /// Hashes the configured credentials. If a salt is not configured, each controller generates its own.
    #[must_use]
    pub fn from_config(configured: &[InitialCredential], entropy: &dyn Entropy) -> InitialCredentials {
        let hashed = configured.iter().map(|user| {
            let mechanism = user.mechanism;
            let iterations = user.iterations;
            let credential = match &user.secret {
                InitialSecret::Password { password, salt } => {
                    let salt = salt.clone().unwrap_or_else(|| sasl::generate_salt(entropy));
                    sasl::derive_credential(password.reveal(), &salt, iterations, mechanism)
                }
                InitialSecret::Salted {
                    salted_password,
                    salt,
                } => {
                    let (stored_key, server_key) = sasl::scram_keys(mechanism, salted_password);
                    ScramCredential {
                        salt: salt.clone(),
                        stored_key,
                        server_key,
                        iterations,
                    }
                }
            };
            (user.user.clone(), mechanism, credential)
        });
        InitialCredentials(hashed.collect())
    }

    /// Returns a user's credential. It applies only until the metadata is bootstrapped (`is_bootstrapped`).
    #[must_use]
    pub fn get(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        let mut all = self.0.iter();
        let found = all.find(|(name, by, _)| name == user && *by == mechanism);
        found.map(|(_, _, credential)| credential.clone())
    }

    /// Returns all credentials, for writing to the metadata.
    #[must_use]
    pub fn all(&self) -> &[(String, ScramMechanism, ScramCredential)] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use config::Secret;
    use host::OsEntropy;

    use super::*;

    fn user(with: InitialSecret) -> InitialCredential {
        InitialCredential {
            user: "alice".to_owned(),
            mechanism: ScramMechanism::Sha256,
            secret: with,
            iterations: 8192,
        }
    }

    #[test]
    fn password_and_salted_password_give_the_same_keys() {
        let salt = Bytes::from_static(b"1lv4pdnw4fwq7notcxm0yy1k7q");
        let password = user(InitialSecret::Password {
            password: Secret::new("alice"),
            salt: Some(salt.clone()),
        });
        // The salted form of the same password, from Kafka's own example.
        let salted_password = Bytes::from_static(&[
            0x99, 0x3d, 0x32, 0xc9, 0x45, 0x31, 0x9e, 0x52, 0x5a, 0x0b, 0xdf, 0x47, 0x5e, 0x04, 0x53, 0x49,
            0x89, 0x5b, 0xba, 0xa6, 0xb8, 0x15, 0x21, 0xad, 0x24, 0x22, 0x5f, 0x4c, 0xcb, 0xe3, 0x60, 0x21,
        ]);
        let salted = user(InitialSecret::Salted {
            salted_password,
            salt,
        });

        let of = |user: InitialCredential| {
            let initial = InitialCredentials::from_config(&[user], &OsEntropy);
            initial.get("alice", ScramMechanism::Sha256).unwrap()
        };

        assert_eq!(of(password), of(salted));
    }

    #[test]
    fn missing_salt_is_generated_and_other_users_are_unknown() {
        let alice = user(InitialSecret::Password {
            password: Secret::new("secret"),
            salt: None,
        });
        let hashed = || InitialCredentials::from_config(std::slice::from_ref(&alice), &OsEntropy);
        let (one, other) = (hashed(), hashed());

        assert_ne!(one.all()[0].2.salt, other.all()[0].2.salt);
        assert_eq!(one.get("alice", ScramMechanism::Sha512), None);
        assert_eq!(one.get("bob", ScramMechanism::Sha256), None);
    }
}
