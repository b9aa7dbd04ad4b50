//! Fills the Secret of each application user with everything that a client needs to connect.
//!
//! The chart creates these Secrets empty, so this process needs no permission to create Secrets in other namespaces.
//! This module must not trust a Secret for the user's name, because the application's owners can edit it.

use std::str::FromStr;

use host::OsEntropy;
use ids::properties::render_property;
use serde_json::Value;

use super::api::{KubeApi, secret_entry, set_secret_entry};
use super::credentials::{MECHANISM, jaas_config};
use crate::up::password;

/// A user and the location of its Secret.
#[derive(Clone, Debug)]
pub struct UserSecret {
    pub user: String,
    /// `NAMESPACE/NAME`.
    pub path: String,
}

impl FromStr for UserSecret {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (user, path) = text.rsplit_once('=').ok_or("expected USER=NAMESPACE/SECRET")?;
        Ok(Self {
            user: user.to_owned(),
            path: path.to_owned(),
        })
    }
}

/// The place of a user's password in a Secret that belongs to someone else, and is therefore only read.
#[derive(Clone, Debug)]
pub struct PasswordSource {
    pub user: String,
    /// `NAMESPACE/NAME`.
    path: String,
    key: String,
}

impl FromStr for PasswordSource {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected USER=NAMESPACE/SECRET/KEY";
        let (user, place) = text.rsplit_once('=').ok_or(EXPECTED)?;
        let (path, key) = place.rsplit_once('/').ok_or(EXPECTED)?;
        Ok(Self {
            user: user.to_owned(),
            path: path.to_owned(),
            key: key.to_owned(),
        })
    }
}

impl PasswordSource {
    /// Returns the password exactly as it is stored, because an application may read the same entry.
    pub async fn read(&self, api: &impl KubeApi) -> Result<String, String> {
        let Self { path, key, .. } = self;
        let problem = match api.get("secrets", path).await? {
            None => format!("the Secret {path} does not exist"),
            Some(secret) if secret["data"][key].is_null() => format!("the Secret {path} has no key {key}"),
            Some(secret) => match secret_entry(&secret, key) {
                Some(password) if !password.is_empty() => return Ok(password),
                _ => format!("the key {key} of the Secret {path} is empty or not UTF-8"),
            },
        };
        Err(format!(
            "{problem}, so the password is left as it is; provide it there, or correct the user's passwordSecret"
        ))
    }
}

/// The connection settings that all users share.
pub struct ClientListener<'a> {
    pub bootstrap: &'a str,
    pub protocol: &'a str,
    pub ca: &'a str,
}

/// Sets the entries of a user's Secret and returns the password. A password that the Secret already has is kept.
pub fn fill(secret: &mut Value, user: &str, listener: &ClientListener<'_>) -> String {
    let password = (secret_entry(secret, "password").filter(|password| !password.is_empty()))
        .unwrap_or_else(|| password::generate(&OsEntropy).reveal().to_owned());
    let jaas = jaas_config(user, &password);
    let [key, chain] = ["tls.key", "tls.crt"].map(|key| secret_entry(secret, key));
    let mut properties = vec![
        ("bootstrap.servers", listener.bootstrap),
        ("security.protocol", listener.protocol),
    ];
    if listener.protocol.starts_with("SASL") {
        properties.extend([("sasl.mechanism", MECHANISM.name()), ("sasl.jaas.config", &jaas)]);
    }
    let entries = [
        ("username", user),
        ("password", &password),
        ("ca.crt", listener.ca),
    ];
    for (key, text) in entries.iter().chain(&properties) {
        set_secret_entry(secret, key, text);
    }
    if listener.protocol.ends_with("SSL") {
        properties.extend([
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.certificates", listener.ca),
        ]);
    }
    if let ("SSL", Some(key), Some(chain)) = (listener.protocol, &key, &chain) {
        properties.extend([
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.key", key),
            ("ssl.keystore.certificate.chain", chain),
        ]);
    }
    let lines = properties
        .iter()
        .map(|(key, text)| render_property(key, text) + "\n");
    set_secret_entry(secret, "client.properties", &lines.collect::<String>());
    password
}
