//! Fills the Secret of each application user with everything that a client needs to connect.
//!
//! The chart creates these Secrets empty, so this process needs no permission to create Secrets in other namespaces.
//! This module must not trust a Secret for the user's name, because the application's owners can edit it.

use std::str::FromStr;

use host::OsEntropy;
use ids::properties::render_property;
use serde_json::Value;

use super::api::{secret_entry, set_secret_entry};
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
