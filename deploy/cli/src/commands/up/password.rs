//! The user of a protected cluster who logs in with a password, and how the controllers are told of him.
//!
//! Must not: read or write a file.

use host::Entropy;
use metadata::config::Secret;

/// His name.
pub const USER_NAME: &str = "alice";

/// By which mechanism he logs in.
pub const MECHANISM: &str = "SCRAM-SHA-512";

/// The key that says whom a cluster begins with.
pub const INITIAL_CREDENTIALS: &str = "initial.scram.credentials";

/// A new password.
pub fn generate(entropy: &dyn Entropy) -> Secret {
    let mut bytes = [0; 16];
    entropy.fill(&mut bytes);
    // Letters, digits, '-' and '_' only: they mean nothing to any of the files.
    Secret::new(ids::Uuid::from_bytes(bytes).to_string())
}

/// The value of that key.
pub fn format_initial_credentials(password: &Secret) -> String {
    let (before, after) = credential_affixes();
    format!("{before}{}{after}", password.reveal())
}

/// The password in such a value.
pub fn parse_initial_credentials(value: &str) -> Option<Secret> {
    let (before, after) = credential_affixes();
    let password = value.strip_prefix(&before)?.strip_suffix(after)?;
    Some(Secret::new(password))
}

fn credential_affixes() -> (String, &'static str) {
    (format!("{MECHANISM}=[name={USER_NAME},password="), "]")
}
