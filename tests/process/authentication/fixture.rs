//! A cluster with ACLs and the users ann, bob and eve. Clients of its plaintext listener are super users.

use anyhow::{Context as _, Result, ensure};
use config::ClientSettings;
use harness::cluster::{Cluster, ClusterBuilder};
use harness::raw::Connection;
use harness::session::{CommandOutput, RunningCommand, brokers};
use sasl::SaslClient;
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

/// The password of every user.
pub const PASSWORD: &str = "open-sesame";

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";

/// Returns a builder that also works for Apache Kafka.
pub fn builder(count: u32) -> ClusterBuilder {
    let users = ["ann", "bob", "eve"]
        .map(|user| format!(" user_{user}=\"{PASSWORD}\""))
        .concat();
    brokers(count)
        .sasl_plaintext()
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .set(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            format!("{PLAIN}{users};"),
        )
        .set(
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config",
            format!("{SCRAM};"),
        )
        .authorizer()
        .set("super.users", "User:ANONYMOUS")
        .set("delegation.token.secret.key", "key-of-all-tokens")
}

/// Returns the SASL address of each broker.
pub fn addresses(cluster: &Cluster) -> Vec<String> {
    cluster
        .listener_addresses("SASL_PLAINTEXT")
        .split(',')
        .map(str::to_owned)
        .collect()
}

/// Returns the client properties for a password.
pub fn properties(user: &str, password: &str) -> String {
    format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} username=\"{user}\" password=\"{password}\";\n"
    )
}

/// Returns the client properties for a delegation token, whose HMAC is in Base64.
pub fn token_properties(id: &str, hmac: &str) -> String {
    properties(id, hmac)
        .replace("=PLAIN\n", "=SCRAM-SHA-512\n")
        .replace(PLAIN, &format!("{SCRAM} tokenauth=true"))
}

/// Opens a connection with these client properties.
pub fn authenticate(address: &str, properties: &str) -> Result<Connection> {
    let settings = ClientSettings::parse(properties)
        .ok()
        .and_then(|settings| settings.sasl);
    let client = SaslClient::open(&settings.context("invalid properties")?, &net::fetcher());
    let mut connection = Connection::open(address)?;
    connection.call(
        1,
        &SaslHandshakeRequest {
            mechanism: client.mechanism().to_owned(),
        },
    )?;
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    let (mut exchange, first) = runtime.block_on(client.start("localhost"))?;
    let mut next = Some(first);
    while let Some(token) = next {
        let response = connection.call(
            2,
            &SaslAuthenticateRequest {
                auth_bytes: token.into(),
            },
        )?;
        ensure!(!response.error_code.is_error(), "{}", response.error_code);
        next = exchange.evaluate_challenge(&response.auth_bytes)?;
    }
    Ok(connection)
}

/// Connects to the first broker as a user.
pub fn connect(cluster: &Cluster, user: &str) -> Connection {
    authenticate(&addresses(cluster)[0], &properties(user, PASSWORD)).unwrap()
}

/// Runs `millrace` as a user.
pub fn run_as(cluster: &Cluster, user: &str, line: &str) -> CommandOutput {
    let file = cluster.dir().join(format!("{user}.properties"));
    std::fs::write(&file, properties(user, PASSWORD)).unwrap();
    RunningCommand::spawn(
        &addresses(cluster)[0],
        &format!("{line} --command-config {}", file.display()),
    )
    .finish()
}
