//! What is wrong, in one line that names the key to mend. No secret ever gets in.

use std::fmt;

use metadata::config::{Store, StoreType};

/// Why `ssl.*` gives no protection. The display is one line and names the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(pub String);

/// What a store is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StorePurpose {
    /// The own key and certificate.
    Key,
    /// Whom to trust.
    Trust,
}

/// Where a store stands in the configuration.
#[derive(Debug, Clone)]
pub(crate) struct StoreConfigKey {
    prefix: String,
    pub purpose: StorePurpose,
    file: Option<String>,
}

impl StoreConfigKey {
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

    /// The key that says where the store is.
    pub fn key(&self) -> String {
        let name = match (self.purpose, &self.file) {
            (StorePurpose::Key, Some(_)) => "keystore.location",
            (StorePurpose::Key, None) => "keystore.certificate.chain",
            (StorePurpose::Trust, Some(_)) => "truststore.location",
            (StorePurpose::Trust, None) => "truststore.certificates",
        };
        format!("{}ssl.{name}", self.prefix)
    }

    /// Another key of the same store: `password`, `type`.
    pub fn sibling_key(&self, name: &str) -> String {
        let store = match self.purpose {
            StorePurpose::Key => "keystore",
            StorePurpose::Trust => "truststore",
        };
        format!("{}ssl.{store}.{name}", self.prefix)
    }

    /// The key of the password that opens the private key.
    pub fn key_password(&self) -> String {
        format!("{}ssl.key.password", self.prefix)
    }

    /// The error that something is wrong with this store.
    pub fn error(&self, what: impl fmt::Display) -> TlsError {
        TlsError(format!("{self}: {what}"))
    }

    /// The error that the store is written in another way than the configuration says.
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
