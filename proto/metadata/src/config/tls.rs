//! `ssl.*`: the key and the certificates that one end of a connection shows, whom it trusts, and what it demands.
//!
//! Only texts: whether a file is there and holds what it must is found out by whoever opens it.

use std::fmt;
use std::path::PathBuf;

use super::catalogue::{Scope, catalogue};
use super::error::{ConfigError, ConfigErrorKind};
use super::value::Value;

/// A text that is never shown.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "Password")]
pub struct Secret(String);

impl Secret {
    /// Hides a text.
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// The text, for whoever needs it and shows it to nobody.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// How a store of keys or certificates is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreType {
    /// Java's own. As with Java, a file of this type may also be PKCS #12.
    Jks,
    /// PKCS #12.
    Pkcs12,
    /// Text between `-----BEGIN …-----` and `-----END …-----`.
    Pem,
}

/// Where a store is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Store {
    /// In a file: `ssl.keystore.location`, `ssl.truststore.location`.
    File {
        path: PathBuf,
        /// How it is written.
        store_type: StoreType,
        /// What opens it.
        password: Option<Secret>,
    },
    /// In the configuration itself, as PEM: `ssl.keystore.key` with `ssl.keystore.certificate.chain`, or
    /// `ssl.truststore.certificates`.
    Inline(Secret),
}

/// What a listener asks of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "SslClientAuth")]
pub enum ClientAuth {
    /// No certificate.
    None,
    /// A certificate if the client has one; a wrong one is refused.
    Requested,
    /// A certificate.
    Required,
}

/// A version of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    /// TLS 1.2.
    V1_2,
    /// TLS 1.3.
    V1_3,
}

/// `ssl.*` as it holds for one listener, or for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "SslConfigs")]
pub struct TlsSettings {
    /// What stands before the keys that gave it, for messages: `listener.name.external.`, or nothing.
    pub prefix: String,
    /// The own key and certificate.
    pub key_store: Option<Store>,
    /// What opens the key in the store, where that is not the store's password.
    pub key_password: Option<Secret>,
    /// Whom it trusts; without it those that the system trusts.
    pub trust_store: Option<Store>,
    /// What is asked of clients.
    pub client_auth: ClientAuth,
    /// The versions that are spoken; never empty.
    pub versions: Vec<TlsVersion>,
    /// The suites that are allowed, by Java's names; empty is every good one.
    pub cipher_suites: Vec<String>,
    /// Whether the name or address dialled must stand in the certificate of the other end.
    pub verify_hostname: bool,
    /// How the subject of a certificate becomes the name of a user.
    pub principal_mapping_rules: String,
    /// Whether a replaced certificate may have another subject.
    pub allow_dn_changes: bool,
    /// Whether a replaced certificate may lack names that the one before had.
    pub allow_san_changes: bool,
}

const KEY_LOCATION: &str = "ssl.keystore.location";
const KEY_TYPE: &str = "ssl.keystore.type";
const KEY_TEXT: &str = "ssl.keystore.key";
const CHAIN_TEXT: &str = "ssl.keystore.certificate.chain";
const TRUST_LOCATION: &str = "ssl.truststore.location";
const TRUST_TYPE: &str = "ssl.truststore.type";
const TRUST_TEXT: &str = "ssl.truststore.certificates";
const VERSIONS: &str = "ssl.enabled.protocols";
const ENDPOINT_IDENTIFICATION: &str = "ssl.endpoint.identification.algorithm";

/// Reads `ssl.*` for one end of connections. `given` has what is said of a key there, in the place that counts.
pub(super) struct TlsConfigReader<'a> {
    /// What stands before each key in messages.
    pub prefix: String,
    /// The value that was given for a key, if one was.
    pub lookup: &'a dyn Fn(&str) -> Option<Value>,
}

impl TlsConfigReader<'_> {
    /// The settings, and errors for what cannot be meant.
    pub fn settings(&self, errors: &mut Vec<ConfigError>) -> TlsSettings {
        let client_auth = match self.text("ssl.client.auth").as_deref() {
            Some("required") => ClientAuth::Required,
            Some("requested") => ClientAuth::Requested,
            _ => ClientAuth::None,
        };
        TlsSettings {
            prefix: self.prefix.clone(),
            key_store: self.key_store(errors),
            key_password: self.secret("ssl.key.password"),
            trust_store: self.trust_store(errors),
            client_auth,
            versions: self.versions(errors),
            cipher_suites: match self.value("ssl.cipher.suites") {
                Value::List(names) => names,
                _ => Vec::new(),
            },
            verify_hostname: self.verify_hostname(errors),
            principal_mapping_rules: self
                .text("ssl.principal.mapping.rules")
                .unwrap_or_else(|| "DEFAULT".to_owned()),
            allow_dn_changes: self.value("ssl.allow.dn.changes") == Value::Boolean(true),
            allow_san_changes: self.value("ssl.allow.san.changes") == Value::Boolean(true),
        }
    }

    fn value(&self, key: &str) -> Value {
        let default = || {
            let key = catalogue().find(Scope::Node, key);
            key.expect("the key is in the catalogue").default_value()
        };
        (self.lookup)(key).unwrap_or_else(default)
    }

    fn text(&self, key: &str) -> Option<String> {
        self.value(key).text().filter(|text| !text.is_empty())
    }

    fn secret(&self, key: &str) -> Option<Secret> {
        self.text(key).map(Secret)
    }

    fn push_error(&self, errors: &mut Vec<ConfigError>, key: &str, value: Option<&str>, allowed: &str) {
        let key = format!("{}{key}", self.prefix);
        errors.push(ConfigError::new(&key, value, ConfigErrorKind::Conflict, allowed));
    }

    fn key_store(&self, errors: &mut Vec<ConfigError>) -> Option<Store> {
        let file = self.file(KEY_LOCATION, KEY_TYPE, "ssl.keystore.password", errors);
        let inline = match (self.text(KEY_TEXT), self.text(CHAIN_TEXT)) {
            (Some(key), Some(chain)) => Some(Store::Inline(Secret(format!("{key}\n{chain}")))),
            (None, None) => None,
            (Some(_), None) => {
                self.push_error(
                    errors,
                    CHAIN_TEXT,
                    None,
                    "set it to the certificate that belongs to ssl.keystore.key",
                );
                None
            }
            (None, Some(_)) => {
                self.push_error(
                    errors,
                    KEY_TEXT,
                    None,
                    "set it to the private key that belongs to ssl.keystore.certificate.chain",
                );
                None
            }
        };
        self.file_or_inline(file, inline, [KEY_TYPE, KEY_LOCATION], errors)
    }

    fn trust_store(&self, errors: &mut Vec<ConfigError>) -> Option<Store> {
        let file = self.file(TRUST_LOCATION, TRUST_TYPE, "ssl.truststore.password", errors);
        let inline = self.secret(TRUST_TEXT).map(Store::Inline);
        self.file_or_inline(file, inline, [TRUST_TYPE, TRUST_LOCATION], errors)
    }

    /// A store is in a file or in the configuration, and there it is PEM.
    fn file_or_inline(
        &self,
        file: Option<Store>,
        inline: Option<Store>,
        [kind, location]: [&str; 2],
        errors: &mut Vec<ConfigError>,
    ) -> Option<Store> {
        let Some(inline) = inline else { return file };
        if self.store_type(kind, errors) != StoreType::Pem {
            let provided = self.text(kind);
            let allowed = "must be PEM, because the store is given inline in the configuration";
            self.push_error(errors, kind, provided.as_deref(), allowed);
        }
        if file.is_some() {
            let provided = self.text(location);
            let allowed = "set either this file location or an inline store, not both";
            self.push_error(errors, location, provided.as_deref(), allowed);
        }
        Some(inline)
    }

    fn file(
        &self,
        location: &str,
        kind: &str,
        password: &str,
        errors: &mut Vec<ConfigError>,
    ) -> Option<Store> {
        let path = PathBuf::from(self.text(location)?);
        Some(Store::File {
            path,
            store_type: self.store_type(kind, errors),
            password: self.secret(password),
        })
    }

    fn store_type(&self, key: &str, errors: &mut Vec<ConfigError>) -> StoreType {
        let provided = self.text(key).unwrap_or_default();
        match provided.to_ascii_uppercase().as_str() {
            "JKS" => StoreType::Jks,
            "PKCS12" => StoreType::Pkcs12,
            "PEM" => StoreType::Pem,
            _ => {
                let is_reported = errors.iter().any(|error| error.key.ends_with(key));
                if !is_reported {
                    self.push_error(errors, key, Some(&provided), "must be PEM, PKCS12 or JKS");
                }
                StoreType::Pem
            }
        }
    }

    /// Java no longer speaks versions before 1.2 either, though they may be named.
    fn versions(&self, errors: &mut Vec<ConfigError>) -> Vec<TlsVersion> {
        let Value::List(provided) = self.value(VERSIONS) else {
            return vec![TlsVersion::V1_2, TlsVersion::V1_3];
        };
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
        match self.text(ENDPOINT_IDENTIFICATION) {
            None => false,
            Some(name) if name.eq_ignore_ascii_case("https") => true,
            Some(name) => {
                self.push_error(
                    errors,
                    ENDPOINT_IDENTIFICATION,
                    Some(&name),
                    "must be https, or empty to disable host name verification",
                );
                true
            }
        }
    }
}
