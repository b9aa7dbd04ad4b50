//! Checks the client keys and the topic configs in a mirror's settings.

use metadata::mirror::MirrorSettings;

use crate::catalogue::{Scope, catalogue};
use crate::client::ClientSettings;

/// Parses the client keys.
///
/// # Errors
/// A key is invalid, or names a file. A mirror must not make brokers send their own keys or tokens elsewhere.
pub fn mirror_client_settings(mirror: &MirrorSettings) -> Result<ClientSettings, String> {
    let properties = mirror
        .client
        .iter()
        .map(|(key, value)| (key.clone(), value.reveal().to_owned()));
    let settings = ClientSettings::from_properties(&properties.collect()).map_err(|errors| {
        errors
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join("; ")
    })?;
    if settings.bootstrap.is_empty() {
        return Err("bootstrap.servers of the source is not set".to_owned());
    }
    if settings.reads_files() {
        return Err(
                "brokers read no files for a mirror: give key stores and trust stores as PEM text, a keytab for Kerberos, and \
             an http or https URL for OAuth tokens"
                    .to_owned(),
            );
    }
    Ok(settings)
}

/// Checks all settings.
///
/// # Errors
/// The first invalid setting.
pub fn validate_mirror(mirror: &MirrorSettings) -> Result<(), String> {
    mirror_client_settings(mirror)?;
    mirror.selection()?;
    if mirror.throttle == Some(0) || mirror.replication_factor.is_some_and(|factor| factor < 1) {
        return Err("the throttle and the replication factor must be positive".to_owned());
    }
    for (name, value) in &mirror.topic_configs {
        let key = catalogue().find(Scope::Topic, name);
        let key = key.ok_or_else(|| format!("unknown topic configuration: {}", name.escape_debug()))?;
        key.parse(value).map_err(|error| error.to_string())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use metadata::secret::Secret;

    use super::*;

    fn with_client(lines: &[(&str, &str)]) -> MirrorSettings {
        let mut mirror = MirrorSettings::default();
        for (key, value) in [("bootstrap.servers", "kafka:9092")].iter().chain(lines) {
            mirror.client.insert((*key).to_owned(), Secret::new(*value));
        }
        mirror
    }

    #[test]
    fn settings_that_would_make_a_broker_read_a_file_are_rejected() {
        let token_file = [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "OAUTHBEARER"),
            ("sasl.oauthbearer.token.endpoint.url", "file:/token"),
        ];
        let key_file = [
            ("security.protocol", "SSL"),
            ("ssl.keystore.location", "/broker.jks"),
        ];

        for lines in [&token_file[..], &key_file] {
            let error = validate_mirror(&with_client(lines)).unwrap_err();
            assert!(error.contains("read no files"), "{error}");
        }
    }

    #[test]
    fn sasl_extensions_are_kept_or_rejected_by_name() {
        let parse = |option: &str| {
            let jaas = format!(
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId=a clientSecret=b {option};"
            );
            mirror_client_settings(&with_client(&[
                ("security.protocol", "SASL_PLAINTEXT"),
                ("sasl.mechanism", "OAUTHBEARER"),
                ("sasl.oauthbearer.token.endpoint.url", "http://issuer/token"),
                ("sasl.jaas.config", &jaas),
            ]))
        };

        let sasl = parse("extension_logicalCluster=x").unwrap().sasl.unwrap();
        let crate::SaslCredentials::Token(endpoint) = sasl.credentials else {
            panic!("the mechanism needs a token");
        };
        assert_eq!(
            endpoint.extensions,
            [("logicalCluster".to_owned(), "x".to_owned())]
        );
        assert!(parse("extension_auth=x").unwrap_err().contains("SASL extension"));
    }
}
