//! The password user of a secure cluster, and its initial credentials in the controllers' configuration.
//!
//! This module must not read or write a file.

use config::Secret;
use host::Entropy;

/// The name of the password user.
pub const USER_NAME: &str = "alice";

/// The user's SASL mechanism.
pub const MECHANISM: &str = "SCRAM-SHA-512";

/// The configuration key for a cluster's initial SCRAM users.
pub const INITIAL_CREDENTIALS: &str = "initial.scram.credentials";

/// Generates a random password.
pub fn generate(entropy: &dyn Entropy) -> Secret {
    let mut bytes = [0; 16];
    entropy.fill(&mut bytes);
    // Only letters, digits, '-' and '_', which need no escaping in any of the files.
    Secret::new(ids::Uuid::from_bytes(bytes).to_string())
}

/// Formats the value of [`INITIAL_CREDENTIALS`].
pub fn format_initial_credentials(password: &Secret) -> String {
    let (before, after) = credential_affixes();
    format!("{before}{}{after}", password.reveal())
}

/// Extracts the password from a value of [`INITIAL_CREDENTIALS`].
pub fn parse_initial_credentials(value: &str) -> Option<Secret> {
    let (before, after) = credential_affixes();
    let password = value.strip_prefix(&before)?.strip_suffix(after)?;
    Some(Secret::new(password))
}

fn credential_affixes() -> (String, &'static str) {
    (format!("{MECHANISM}=[name={USER_NAME},password="), "]")
}
