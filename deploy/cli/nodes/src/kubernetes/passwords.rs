//! Sets the passwords from the Secrets in the cluster, authenticated with the brokers' certificate.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::options::load_client_config;
use cli_client::users;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use config::Secret;
use metadata::security::{ITERATIONS_MIN, ScramMechanism};
use serde_json::Value;

use super::api::secret_entry;

/// Passwords by user name.
pub type Passwords = BTreeMap<String, Secret>;

/// Sets the passwords that differ from `applied`, and records them there. A cluster does not reveal passwords, so a new
/// process sets each of them once.
pub async fn apply(
    brokers: &Address,
    tls_secret: &Value,
    desired: &Passwords,
    applied: &mut Passwords,
) -> Result<(), CliError> {
    applied.retain(|user, password| desired.get(user) == Some(password));
    if applied == desired {
        return Ok(());
    }
    let entry = |key| secret_entry(tls_secret, key).unwrap_or_default();
    let settings = [
        ("SECURITY_PROTOCOL", "SSL".to_owned()),
        ("SSL_KEYSTORE_TYPE", "PEM".to_owned()),
        ("SSL_KEYSTORE_KEY", entry("tls.key")),
        ("SSL_KEYSTORE_CERTIFICATE_CHAIN", entry("tls.crt")),
        ("SSL_TRUSTSTORE_TYPE", "PEM".to_owned()),
        ("SSL_TRUSTSTORE_CERTIFICATES", entry("ca.crt")),
    ];
    let config = load_client_config(
        None,
        &settings.map(|(key, text)| (format!("MILLRACE_CLIENT_{key}"), text)),
    )?;
    let mut client = Client::connect(&config.with_brokers(vec![brokers.clone()])).await?;
    // An earlier password must not stay valid with the other mechanism.
    let credentials = ScramMechanism::ALL
        .map(|mechanism| (mechanism, ITERATIONS_MIN))
        .into();
    for (user, password) in desired {
        if !applied.contains_key(user) {
            users::set(&mut client, user, &credentials, password).await?;
            applied.insert(user.clone(), password.clone());
            eprint(&format!("set the password of {user}"));
        }
    }
    Ok(())
}
