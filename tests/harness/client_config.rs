//! Client connection settings: bootstrap servers, TLS files and SASL credentials, rendered in each client's own format.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// A client's connection settings.
#[derive(Clone, Debug)]
pub struct ConnectionConfig {
    /// Brokers, for `bootstrap.servers`.
    pub bootstrap: String,
    tls: Option<TlsFiles>,
    credentials: Option<SaslCredentials>,
}

/// A client's SASL credentials.
#[derive(Clone, Debug)]
pub enum SaslCredentials {
    /// With a password.
    Password {
        /// `PLAIN`, `SCRAM-SHA-256` or `SCRAM-SHA-512`.
        mechanism: &'static str,
        user: String,
        /// Must not contain quotes or backslashes, which each client escapes differently.
        password: String,
    },
    /// With a token.
    Token {
        /// The URL of the token endpoint.
        endpoint: String,
        /// The client ID, which is also the client secret.
        client: String,
        /// A token, for clients that do not fetch their own.
        token: String,
    },
}

impl SaslCredentials {
    /// The mechanism.
    pub fn mechanism(&self) -> &'static str {
        match self {
            SaslCredentials::Password { mechanism, .. } => mechanism,
            SaslCredentials::Token { .. } => "OAUTHBEARER",
        }
    }

    fn librdkafka_settings(&self) -> Vec<(&'static str, String)> {
        let mut settings = vec![("sasl.mechanism", self.mechanism().to_owned())];
        settings.extend(match self {
            SaslCredentials::Password { user, password, .. } => vec![
                ("sasl.username", user.clone()),
                ("sasl.password", password.clone()),
            ],
            SaslCredentials::Token { endpoint, client, .. } => vec![
                ("sasl.oauthbearer.method", "oidc".to_owned()),
                ("sasl.oauthbearer.token.endpoint.url", endpoint.clone()),
                ("sasl.oauthbearer.client.id", client.clone()),
                ("sasl.oauthbearer.client.secret", client.clone()),
            ],
        });
        settings
    }

    fn properties(&self) -> String {
        let module = match self {
            SaslCredentials::Password {
                mechanism: "PLAIN", ..
            } => "plain.Plain",
            SaslCredentials::Password { .. } => "scram.Scram",
            SaslCredentials::Token { .. } => "oauthbearer.OAuthBearer",
        };
        let (options, more) = match self {
            SaslCredentials::Password { user, password, .. } => (
                format!("username=\"{user}\" password=\"{password}\""),
                String::new(),
            ),
            SaslCredentials::Token { endpoint, client, .. } => (
                format!("clientId=\"{client}\" clientSecret=\"{client}\""),
                format!(
                    "sasl.oauthbearer.token.endpoint.url={endpoint}\nsasl.login.callback.handler.class=\
                     org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n"
                ),
            ),
        };
        format!(
            "sasl.mechanism={}\nsasl.jaas.config=org.apache.kafka.common.security.{module}LoginModule required \
             {options};\n{more}",
            self.mechanism()
        )
    }

    fn flags(&self) -> Vec<OsString> {
        let mut flags: Vec<OsString> = vec!["--mechanism".into(), self.mechanism().into()];
        flags.extend(match self {
            SaslCredentials::Password { user, password, .. } => {
                vec!["--user".into(), user.into(), "--password".into(), password.into()]
            }
            SaslCredentials::Token { token, .. } => vec!["--token".into(), token.into()],
        });
        flags
    }
}

/// A client's TLS files, all PEM.
#[derive(Clone, Debug)]
struct TlsFiles {
    truststore: PathBuf,
    /// Its own key and certificate.
    keystore: Option<PathBuf>,
}

impl From<&str> for ConnectionConfig {
    fn from(bootstrap: &str) -> ConnectionConfig {
        ConnectionConfig {
            bootstrap: bootstrap.to_owned(),
            tls: None,
            credentials: None,
        }
    }
}

impl From<&String> for ConnectionConfig {
    fn from(bootstrap: &String) -> ConnectionConfig {
        ConnectionConfig::from(bootstrap.as_str())
    }
}

impl ConnectionConfig {
    /// Creates a TLS configuration without a client certificate.
    pub fn tls(bootstrap: &str, truststore: &Path) -> ConnectionConfig {
        ConnectionConfig {
            bootstrap: bootstrap.to_owned(),
            tls: Some(TlsFiles {
                truststore: truststore.to_owned(),
                keystore: None,
            }),
            credentials: None,
        }
    }

    /// Adds SASL credentials.
    pub fn with_sasl(mut self, credentials: &SaslCredentials) -> ConnectionConfig {
        self.credentials = Some(credentials.clone());
        self
    }

    /// Adds a client certificate, if TLS is enabled.
    pub fn with_keystore(mut self, keystore: &Path) -> ConnectionConfig {
        if let Some(files) = &mut self.tls {
            files.keystore = Some(keystore.to_owned());
        }
        self
    }

    /// Returns a copy with another truststore.
    pub fn with_truststore(&self, truststore: &Path) -> ConnectionConfig {
        let mut config = self.clone();
        if let Some(files) = &mut config.tls {
            files.truststore = truststore.to_owned();
        }
        config
    }

    /// Returns a copy with other bootstrap servers.
    pub fn with_bootstrap(&self, bootstrap: &str) -> ConnectionConfig {
        ConnectionConfig {
            bootstrap: bootstrap.to_owned(),
            tls: self.tls.clone(),
            credentials: self.credentials.clone(),
        }
    }

    fn protocol(&self) -> &'static str {
        match (&self.tls, &self.credentials) {
            (None, None) => "PLAINTEXT",
            (Some(_), None) => "SSL",
            (None, Some(_)) => "SASL_PLAINTEXT",
            (Some(_), Some(_)) => "SASL_SSL",
        }
    }

    /// Settings of librdkafka.
    pub fn librdkafka_settings(&self) -> Vec<(&'static str, String)> {
        let mut settings = vec![("bootstrap.servers", self.bootstrap.clone())];
        settings.push(("security.protocol", self.protocol().to_lowercase()));
        settings.extend(
            self.credentials
                .iter()
                .flat_map(SaslCredentials::librdkafka_settings),
        );
        let Some(files) = &self.tls else { return settings };
        let display = |path: &Path| path.display().to_string();
        settings.push(("ssl.ca.location", display(&files.truststore)));
        if let Some(keystore) = &files.keystore {
            settings.push(("ssl.certificate.location", display(keystore)));
            settings.push(("ssl.key.location", display(keystore)));
        }
        settings
    }

    /// The lines of a `client.properties`, for Java's clients and for `--command-config`.
    pub fn properties(&self) -> String {
        let credentials = self.credentials.as_ref().map(SaslCredentials::properties);
        let header = format!(
            "security.protocol={}\n{}",
            self.protocol(),
            credentials.unwrap_or_default()
        );
        let Some(files) = &self.tls else { return header };
        let store = |name, path: &Path| {
            let location = path.display();
            format!("ssl.{name}.type=PEM\nssl.{name}.location={location}\n")
        };
        let keystore = files.keystore.as_ref().map(|path| store("keystore", path));
        let truststore = store("truststore", &files.truststore);
        format!("{header}{truststore}{}", keystore.unwrap_or_default())
    }

    /// Returns the JVM option that allows the token endpoint, if there is one. Kafka's clients contact only allowed
    /// URLs.
    pub fn java_options(&self) -> Option<String> {
        let Some(SaslCredentials::Token { endpoint, .. }) = &self.credentials else {
            return None;
        };
        Some(format!(
            "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={endpoint}"
        ))
    }

    /// Arguments of the client programs in `tests/harness/client-programs`.
    pub fn flags(&self) -> Vec<OsString> {
        let mut flags: Vec<OsString> = self.credentials.iter().flat_map(SaslCredentials::flags).collect();
        let Some(files) = &self.tls else { return flags };
        flags.extend(["--truststore".into(), files.truststore.clone().into()]);
        if let Some(keystore) = &files.keystore {
            flags.extend(["--keystore".into(), keystore.clone().into()]);
        }
        flags
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plaintext_config_has_no_tls_settings() {
        let config = ConnectionConfig::from("127.0.0.1:1").with_keystore(Path::new("/keystore"));
        assert_eq!(config.librdkafka_settings().len(), 2);
        assert_eq!(config.properties(), "security.protocol=PLAINTEXT\n");
        assert!(config.flags().is_empty());
    }

    #[test]
    fn sasl_config_selects_the_protocol_by_tls_use() {
        let credentials = SaslCredentials::Password {
            mechanism: "SCRAM-SHA-256",
            user: "alice".to_owned(),
            password: "wonder".to_owned(),
        };
        let config = ConnectionConfig::from("127.0.0.1:1").with_sasl(&credentials);
        let expected = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=org.apache.kafka.common.\
                    security.scram.ScramLoginModule required username=\"alice\" password=\"wonder\";\n";
        assert_eq!(config.properties(), expected);
        assert_eq!(config.flags().len(), 6);
        let config = ConnectionConfig::tls("127.0.0.1:1", Path::new("/truststore")).with_sasl(&credentials);
        assert!(config.properties().starts_with("security.protocol=SASL_SSL\n"));
    }

    #[test]
    fn keystore_settings_appear_only_with_a_keystore() {
        let config = ConnectionConfig::tls("127.0.0.1:1", Path::new("/truststore"));
        assert!(!config.properties().contains("keystore") && config.flags().len() == 2);
        let config = config.with_keystore(Path::new("/keystore"));
        assert!(config.properties().contains("ssl.keystore.location=/keystore\n"));
        assert_eq!(config.flags().len(), 4);
    }
}
