//! The parser for `ssl.*`: the key store, the trust store and the TLS requirements of one side of a connection.
//!
//! It checks only the text. Missing or invalid files are detected when the stores are opened.

use std::fmt::Display;
use std::path::PathBuf;

use metadata::secret::Secret;

use crate::error::{ConfigError, ConfigErrorKind};
use crate::keys::{
    self, SSL_ENABLED_PROTOCOLS as VERSIONS,
    SSL_ENDPOINT_IDENTIFICATION_ALGORITHM as ENDPOINT_IDENTIFICATION,
    SSL_KEYSTORE_CERTIFICATE_CHAIN as CHAIN_TEXT, SSL_KEYSTORE_KEY as KEY_TEXT,
    SSL_KEYSTORE_LOCATION as KEY_LOCATION, SSL_KEYSTORE_TYPE as KEY_TYPE,
    SSL_TRUSTSTORE_CERTIFICATES as TRUST_TEXT, SSL_TRUSTSTORE_LOCATION as TRUST_LOCATION,
    SSL_TRUSTSTORE_TYPE as TRUST_TYPE,
};
use crate::typed_key::{NodeKey, TextKey};
use crate::value::{FromValue, Value};

/// The format of a key store or trust store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreType {
    /// Java's own format. As in Java, a file of this type may also be PKCS #12.
    Jks,
    /// PKCS #12.
    Pkcs12,
    /// Text between `-----BEGIN …-----` and `-----END …-----`.
    Pem,
}

/// The location of a key store or trust store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Store {
    /// In a file: `ssl.keystore.location`, `ssl.truststore.location`.
    File {
        path: PathBuf,
        store_type: StoreType,
        password: Option<Secret>,
    },
    /// In the configuration itself, as PEM: `ssl.keystore.key` with `ssl.keystore.certificate.chain`, or
    /// `ssl.truststore.certificates`.
    Inline(Secret),
}

/// The client certificate requirement of a listener (`ssl.client.auth`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "SslClientAuth")]
pub enum ClientAuth {
    /// No certificate is requested.
    None,
    /// A certificate is optional, but an invalid one is rejected.
    Requested,
    /// A certificate is required.
    Required,
}

/// A TLS protocol version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    V1_2,
    V1_3,
}

/// The effective `ssl.*` settings of a listener or a client.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "SslConfigs")]
pub struct TlsSettings {
    /// The key prefix for messages, such as `listener.name.external.`. May be empty.
    pub prefix: String,
    /// The local private key and certificate.
    pub key_store: Option<Store>,
    /// The password of the private key, if it differs from the store's.
    pub key_password: Option<Secret>,
    /// `None` means the system's trust store.
    pub trust_store: Option<Store>,
    pub client_auth: ClientAuth,
    /// The enabled versions. Never empty.
    pub versions: Vec<TlsVersion>,
    /// The enabled cipher suites, by their Java names. Empty enables all supported suites.
    pub cipher_suites: Vec<String>,
    /// If true, the peer's certificate must match the host name or address that was connected to.
    pub verify_hostname: bool,
    /// The rules that map a certificate subject to a user name.
    pub principal_mapping_rules: String,
    /// If true, a reloaded certificate may have a different subject.
    pub allow_dn_changes: bool,
    /// If true, a reloaded certificate may lack alternative names that the previous one had.
    pub allow_san_changes: bool,
}

/// A parser for the `ssl.*` keys of one side of a connection.
pub(crate) struct TlsConfigReader<'a> {
    /// The key prefix for messages.
    pub prefix: String,
    /// Returns the most specific value that was set for a key.
    pub lookup: &'a dyn Fn(&str) -> Option<Value>,
}

impl TlsConfigReader<'_> {
    /// Returns the settings, and adds any invalid combination to `errors`.
    pub fn settings(&self, errors: &mut Vec<ConfigError>) -> TlsSettings {
        let client_auth = match self.get(keys::SSL_CLIENT_AUTH).as_deref() {
            Some("required") => ClientAuth::Required,
            Some("requested") => ClientAuth::Requested,
            _ => ClientAuth::None,
        };
        TlsSettings {
            prefix: self.prefix.clone(),
            key_store: self.key_store(errors),
            key_password: self.secret(keys::SSL_KEY_PASSWORD),
            trust_store: self.trust_store(errors),
            client_auth,
            versions: self.versions(errors),
            cipher_suites: self.get(keys::SSL_CIPHER_SUITES),
            verify_hostname: self.verify_hostname(errors),
            principal_mapping_rules: self
                .get(keys::SSL_PRINCIPAL_MAPPING_RULES)
                .unwrap_or_else(|| "DEFAULT".to_owned()),
            allow_dn_changes: self.get(keys::SSL_ALLOW_DN_CHANGES),
            allow_san_changes: self.get(keys::SSL_ALLOW_SAN_CHANGES),
        }
    }

    fn get<T: FromValue>(&self, key: NodeKey<T>) -> T {
        key.value_or_default((self.lookup)(key.name))
    }

    fn secret(&self, key: TextKey) -> Option<Secret> {
        self.get(key).map(Secret::new)
    }

    fn push_error(
        &self,
        errors: &mut Vec<ConfigError>,
        key: impl Display,
        value: Option<&str>,
        allowed: &str,
    ) {
        let key = format!("{}{key}", self.prefix);
        errors.push(ConfigError::new(&key, value, ConfigErrorKind::Conflict, allowed));
    }

    fn key_store(&self, errors: &mut Vec<ConfigError>) -> Option<Store> {
        let file = self.file(KEY_LOCATION, KEY_TYPE, keys::SSL_KEYSTORE_PASSWORD, errors);
        let inline = match (self.get(KEY_TEXT), self.get(CHAIN_TEXT)) {
            (Some(key), Some(chain)) => Some(Store::Inline(Secret::new(format!("{key}\n{chain}")))),
            (None, None) => None,
            (Some(_), None) => {
                let allowed = "set it to the certificate that belongs to ssl.keystore.key";
                self.push_error(errors, CHAIN_TEXT, None, allowed);
                None
            }
            (None, Some(_)) => {
                let allowed = "set it to the private key that belongs to ssl.keystore.certificate.chain";
                self.push_error(errors, KEY_TEXT, None, allowed);
                None
            }
        };
        self.file_or_inline(file, inline, [KEY_TYPE, KEY_LOCATION], errors)
    }

    fn trust_store(&self, errors: &mut Vec<ConfigError>) -> Option<Store> {
        let file = self.file(TRUST_LOCATION, TRUST_TYPE, keys::SSL_TRUSTSTORE_PASSWORD, errors);
        let inline = self.secret(TRUST_TEXT).map(Store::Inline);
        self.file_or_inline(file, inline, [TRUST_TYPE, TRUST_LOCATION], errors)
    }

    /// Chooses between a file and an inline store. They are mutually exclusive, and an inline store must be PEM.
    fn file_or_inline(
        &self,
        file: Option<Store>,
        inline: Option<Store>,
        [kind, location]: [TextKey; 2],
        errors: &mut Vec<ConfigError>,
    ) -> Option<Store> {
        let Some(inline) = inline else { return file };
        if self.store_type(kind, errors) != StoreType::Pem {
            let provided = self.get(kind);
            let allowed = "must be PEM, because the store is given inline in the configuration";
            self.push_error(errors, kind, provided.as_deref(), allowed);
        }
        if file.is_some() {
            let provided = self.get(location);
            let allowed = "set either this file location or an inline store, not both";
            self.push_error(errors, location, provided.as_deref(), allowed);
        }
        Some(inline)
    }

    fn file(
        &self,
        location: TextKey,
        kind: TextKey,
        password: TextKey,
        errors: &mut Vec<ConfigError>,
    ) -> Option<Store> {
        let path = PathBuf::from(self.get(location)?);
        Some(Store::File {
            path,
            store_type: self.store_type(kind, errors),
            password: self.secret(password),
        })
    }

    fn store_type(&self, key: TextKey, errors: &mut Vec<ConfigError>) -> StoreType {
        let provided = self.get(key).unwrap_or_default();
        match provided.to_ascii_uppercase().as_str() {
            "JKS" => StoreType::Jks,
            "PKCS12" => StoreType::Pkcs12,
            "PEM" => StoreType::Pem,
            _ => {
                let is_reported = errors.iter().any(|error| error.key.ends_with(key.name));
                if !is_reported {
                    self.push_error(errors, key, Some(&provided), "must be PEM, PKCS12 or JKS");
                }
                StoreType::Pem
            }
        }
    }

    /// Versions before TLS 1.2 may be listed but are ignored, as in Java.
    fn versions(&self, errors: &mut Vec<ConfigError>) -> Vec<TlsVersion> {
        let provided = self.get(VERSIONS);
        let known = |name: &String| match name.as_str() {
            "TLSv1.2" => Some(TlsVersion::V1_2),
            "TLSv1.3" => Some(TlsVersion::V1_3),
            _ => None,
        };
        let mut versions: Vec<TlsVersion> = provided.iter().filter_map(known).collect();
        versions.sort_unstable();
        if versions.is_empty() {
            let allowed = "must include TLSv1.3, TLSv1.2 or both";
            self.push_error(errors, VERSIONS, Some(&provided.join(",")), allowed);
        }
        versions
    }

    fn verify_hostname(&self, errors: &mut Vec<ConfigError>) -> bool {
        match self.get(ENDPOINT_IDENTIFICATION) {
            None => false,
            Some(name) if name.eq_ignore_ascii_case("https") => true,
            Some(name) => {
                let allowed = "must be https, or empty to disable host name verification";
                self.push_error(errors, ENDPOINT_IDENTIFICATION, Some(&name), allowed);
                true
            }
        }
    }
}
