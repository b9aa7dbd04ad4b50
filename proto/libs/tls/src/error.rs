//! TLS configuration errors. Each is one line that names the key to fix, and never contains a secret.

use std::fmt;

use config::{Store, StoreType};

/// An error in the `ssl.*` settings or stores. It displays as one line that names the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(pub String);

/// The purpose of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StorePurpose {
    /// The local private key and certificate.
    Key,
    /// The trusted certificates.
    Trust,
}

/// The configuration key and file of a store, for error messages.
#[derive(Debug, Clone)]
pub(crate) struct StoreConfigKey {
    prefix: String,
    pub purpose: StorePurpose,
    file: Option<String>,
}

impl StoreConfigKey {
    /// Creates the key of a store with this listener prefix.
    pub fn new(prefix: &str, purpose: StorePurpose, store: &Store) -> StoreConfigKey {
        let file = match store {
            Store::File { path, .. } => Some(path.display().to_string().escape_debug().to_string()),
            Store::Inline(_) => None,
        };
        StoreConfigKey {
            prefix: prefix.to_owned(),
            purpose,
            file,
        }
    }

    /// Returns the configuration key that locates the store.
    pub fn key(&self) -> String {
        let name = match (self.purpose, &self.file) {
            (StorePurpose::Key, Some(_)) => "keystore.location",
            (StorePurpose::Key, None) => "keystore.certificate.chain",
            (StorePurpose::Trust, Some(_)) => "truststore.location",
            (StorePurpose::Trust, None) => "truststore.certificates",
        };
        format!("{}ssl.{name}", self.prefix)
    }

    /// Returns another key of the same store, such as `password` or `type`.
    pub fn sibling_key(&self, name: &str) -> String {
        let store = match self.purpose {
            StorePurpose::Key => "keystore",
            StorePurpose::Trust => "truststore",
        };
        format!("{}ssl.{store}.{name}", self.prefix)
    }

    /// Returns the configuration key for the private key's password.
    pub fn key_password(&self) -> String {
        format!("{}ssl.key.password", self.prefix)
    }

    /// Builds an error about this store.
    pub fn error(&self, what: impl fmt::Display) -> TlsError {
        TlsError(format!("{self}: {what}"))
    }

    /// Builds the error for a store whose format differs from the configured type.
    pub fn type_mismatch(&self, found: StoreType) -> TlsError {
        let name = match found {
            StoreType::Jks => "JKS",
            StoreType::Pkcs12 => "PKCS12",
            StoreType::Pem => "PEM",
        };
        self.error(format_args!(
            "the file is {name}; set {}={name}",
            self.sibling_key("type")
        ))
    }
}

impl fmt::Display for StoreConfigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key();
        match (&self.file, self.purpose) {
            (Some(file), _) => write!(f, "{key}={file}"),
            (None, StorePurpose::Trust) => f.write_str(&key),
            (None, StorePurpose::Key) => write!(f, "{}ssl.keystore.key with {key}", self.prefix),
        }
    }
}
