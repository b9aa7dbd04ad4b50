//! A cluster that supports every SASL mechanism.
#![cfg(feature = "nightly")]

use anyhow::Result;
use harness::client_config::SaslCredentials;
use harness::cluster::{Cluster, Role};
use harness::oauth_server::OAuthServer;
use harness::tools::kafka;

const MODULES: &str = "org.apache.kafka.common.security";
/// The valid user.
pub const USER: &str = "alice";
/// The password of [`USER`].
pub const PASSWORD: &str = "wonder";

/// A SASL-enabled cluster and its OAuth server.
pub struct SaslCluster {
    pub cluster: Cluster,
    oauth_server: OAuthServer,
}

impl SaslCluster {
    /// Starts the cluster and creates the credentials of [`USER`].
    ///
    /// # Errors
    /// The cluster does not serve in time.
    pub fn start() -> Result<SaslCluster> {
        let oauth_server = OAuthServer::start()?;
        let allowed = format!(
            "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={}",
            oauth_server.jwks_url()
        );
        let mut builder = Cluster::builder()
            .controllers(1)
            .brokers(3)
            .tls()
            .sasl()
            .set(
                "sasl.enabled.mechanisms",
                "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            )
            .set("group.initial.rebalance.delay.ms", "0")
            .set("sasl.oauthbearer.jwks.endpoint.url", oauth_server.jwks_url())
            .set("sasl.oauthbearer.expected.issuer", OAuthServer::ISSUER)
            .set("sasl.oauthbearer.expected.audience", OAuthServer::AUDIENCE)
            .environment(Role::Broker, "JDK_JAVA_OPTIONS", &allowed);
        let plain = format!("plain.PlainLoginModule required user_{USER}=\"{PASSWORD}\"");
        let validator = format!("{MODULES}.oauthbearer.OAuthBearerValidatorCallbackHandler");
        for listener in ["sasl_plaintext", "sasl_ssl"] {
            for (mechanism, module) in [
                ("plain", plain.as_str()),
                ("scram-sha-256", "scram.ScramLoginModule required"),
                ("scram-sha-512", "scram.ScramLoginModule required"),
                ("oauthbearer", "oauthbearer.OAuthBearerLoginModule required"),
            ] {
                let key = format!("listener.name.{listener}.{mechanism}.sasl.jaas.config");
                builder = builder.set(&key, format!("{MODULES}.{module};"));
            }
            let key = format!("listener.name.{listener}.oauthbearer.sasl.server.callback.handler.class");
            builder = builder.set(&key, &validator);
        }
        let cluster = builder.start()?;
        // One mechanism at a time, because Apache Kafka rejects two for one user in a request.
        for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
            let credential = format!("{mechanism}=[password={PASSWORD}]");
            let alter = [
                "--alter",
                "--entity-type",
                "users",
                "--entity-name",
                USER,
                "--add-config",
                &credential,
            ];
            kafka::run_with(&cluster.bootstrap().as_str().into(), "kafka-configs", &alter)?;
        }
        Ok(SaslCluster {
            cluster,
            oauth_server,
        })
    }

    /// Returns credentials for [`USER`] with the given password.
    pub fn password_credentials(mechanism: &'static str, password: &str) -> SaslCredentials {
        SaslCredentials::Password {
            mechanism,
            user: USER.to_owned(),
            password: password.to_owned(),
        }
    }

    /// Returns token credentials for the OAuth client `client`.
    ///
    /// # Errors
    /// The token cannot be signed.
    pub fn token_credentials(&self, client: &str) -> Result<SaslCredentials> {
        Ok(SaslCredentials::Token {
            endpoint: self.oauth_server.token_url(),
            client: client.to_owned(),
            token: self.oauth_server.token(client)?,
        })
    }
}
