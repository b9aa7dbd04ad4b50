//! The credentials with which a controller authenticates nodes. They come from the committed metadata, or from the
//! configuration until the metadata has them.
//!
//! This module must not decide which principals are nodes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use config::{ControllerSettings, SaslClientSettings, SaslCredentials, SaslMechanism};
use host::Entropy;
use metadata::security::{ITERATIONS_MIN, ScramCredential, ScramMechanism};
use sasl::CredentialProvider;

use crate::initial_credentials::InitialCredentials;
use crate::published::PublishedMetadata;

/// The SCRAM credentials that a controller accepts.
pub struct NodeCredentials {
    initial: InitialCredentials,
    own: Option<OwnCredential>,
    published: OnceLock<Arc<PublishedMetadata>>,
}

/// The credential with which this node authenticates to other nodes.
///
/// Metadata comes from the leader, which must authenticate to deliver it. A controller that was down during a password
/// change would reject the leader forever, based on its stale metadata. Its own configuration has the new password.
struct OwnCredential {
    user: String,
    mechanism: ScramMechanism,
    credential: ScramCredential,
    /// Alternates between this credential and the one in the metadata, because it is unknown which is newer.
    use_next: AtomicBool,
}

impl NodeCredentials {
    /// Creates the credentials from the configuration alone.
    #[must_use]
    pub fn new(
        initial: InitialCredentials,
        settings: &ControllerSettings,
        entropy: &dyn Entropy,
    ) -> Arc<NodeCredentials> {
        let own = settings.controller_sasl.as_ref();
        Arc::new(NodeCredentials {
            initial,
            own: own.and_then(|sasl_config| OwnCredential::from_config(sasl_config, entropy)),
            published: OnceLock::new(),
        })
    }

    /// Adds the published metadata as a source of credentials.
    pub fn attach_metadata(&self, published: &Arc<PublishedMetadata>) {
        // This is called only once per controller.
        let _ = self.published.set(Arc::clone(published));
    }

    /// Returns the credential from the metadata, or from the configuration if the metadata is not bootstrapped.
    fn stored(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        let image = self.published.get().map(|published| published.image());
        let access = image.as_ref().map(|image| &image.security);
        let stored = access.and_then(|access| access.scram.get(user, mechanism).cloned());
        let is_initialized = access.is_some_and(|access| access.is_bootstrapped);
        if is_initialized {
            return stored;
        }
        stored.or_else(|| self.initial.get(user, mechanism))
    }
}

impl OwnCredential {
    fn from_config(sasl_config: &SaslClientSettings, entropy: &dyn Entropy) -> Option<OwnCredential> {
        let (SaslMechanism::Scram(mechanism), SaslCredentials::Password { user, password }) =
            (sasl_config.mechanism, &sasl_config.credentials)
        else {
            return None;
        };
        let salt = sasl::generate_salt(entropy);
        Some(OwnCredential {
            user: user.clone(),
            mechanism,
            credential: sasl::derive_credential(password.reveal(), &salt, ITERATIONS_MIN, mechanism),
            use_next: AtomicBool::new(true),
        })
    }
}

impl CredentialProvider for NodeCredentials {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        let stored = self.stored(user, mechanism);
        let own = self.own.as_ref();
        let Some(own) = own.filter(|own| own.user == user && own.mechanism == mechanism) else {
            return stored;
        };
        let use_own = own.use_next.fetch_xor(true, Ordering::Relaxed);
        if use_own || stored.is_none() {
            Some(own.credential.clone())
        } else {
            stored
        }
    }
}

#[cfg(test)]
mod tests {
    use config::{NodeConfig, Secret};
    use host::OsEntropy;
    use metadata::image::Image;

    use super::*;

    const MECHANISM: ScramMechanism = ScramMechanism::Sha256;

    fn credential(password: &str) -> ScramCredential {
        sasl::derive_credential(password, b"salt", ITERATIONS_MIN, MECHANISM)
    }

    /// Returns the credentials of a controller that authenticates as `node` and has alice as an initial user.
    fn users() -> Arc<NodeCredentials> {
        let file = "process.roles=controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:1\n\
                    controller.listener.names=C\nlisteners=C://127.0.0.1:1\nlog.dirs=x\n\
                    initial.scram.credentials=SCRAM-SHA-256=[name=alice,password=first,iterations=4096]\n";
        let config = NodeConfig::resolve(Some(file), &[], &[]).unwrap();
        let mut settings = ControllerSettings::from_config(&config).unwrap();
        settings.controller_sasl = Some(SaslClientSettings {
            mechanism: SaslMechanism::Scram(MECHANISM),
            credentials: SaslCredentials::Password {
                user: "node".to_owned(),
                password: Secret::new("own"),
            },
        });
        let initial = InitialCredentials::from_config(&settings.initial_credentials, &OsEntropy);
        NodeCredentials::new(initial, &settings, &OsEntropy)
    }

    fn image(users: &[(&str, &ScramCredential)], is_initialized: bool) -> Arc<PublishedMetadata> {
        let mut image = Image::default();
        for (user, credential) in users {
            image
                .security
                .scram
                .set(user, MECHANISM, Some((*credential).clone()));
        }
        image.security.is_bootstrapped = is_initialized;
        Arc::new(PublishedMetadata::new(image))
    }

    #[test]
    fn configured_credentials_apply_until_the_metadata_is_bootstrapped() {
        let not_begun = users();
        assert!(not_begun.scram("alice", MECHANISM).is_some());
        assert_eq!(not_begun.scram("bob", MECHANISM), None);
        not_begun.attach_metadata(&image(&[], false));
        assert!(not_begun.scram("alice", MECHANISM).is_some());

        let changed = users();
        changed.attach_metadata(&image(&[("alice", &credential("second"))], true));
        assert_eq!(changed.scram("alice", MECHANISM), Some(credential("second")));

        let deleted = users();
        deleted.attach_metadata(&image(&[], true));
        assert_eq!(deleted.scram("alice", MECHANISM), None);
    }

    /// Otherwise the leader could not authenticate to replicate the new password.
    #[test]
    fn controller_with_stale_metadata_also_accepts_its_own_credential() {
        let users = users();
        let old = credential("old");
        users.attach_metadata(&image(&[("node", &old)], true));
        let offered = [(); 4].map(|()| users.scram("node", MECHANISM).unwrap() == old);
        assert_eq!(offered, [false, true, false, true]);
        assert_eq!(users.scram("node", ScramMechanism::Sha512), None);
    }
}
