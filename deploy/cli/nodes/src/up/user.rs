//! The password user of a secure cluster, for trying out ACLs. The password is generated at the first secure start, and
//! is stored only in the user's client configuration and the controllers' configuration.
//!
//! This module must not let a password reach a command line or a terminal.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::options::config_from_file;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::error::CliError;
use config::{ClientSettings, Role, SaslCredentials, Secret};
use host::{Disk as _, Entropy, OsDisk, replace_private_file};
use ids::properties::{parse_properties, render_property};

use super::password::{INITIAL_CREDENTIALS, MECHANISM, USER_NAME, generate, parse_initial_credentials};
use super::plan::{ClusterPlan, OPERATOR};
use crate::certificates::properties::TRUSTSTORE;

/// Larger than any file that is read here.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The time allowed for the brokers to learn of the user.
const AUTH_TIMEOUT: Duration = Duration::from_secs(5);

/// Sets the user's existing or a new password in the plan, and writes the user's file.
///
/// # Errors
/// Returns a usage error (exit code 2) if the file cannot be read or written.
pub fn prepare(plan: &mut ClusterPlan, entropy: &dyn Entropy) -> Result<(), CliError> {
    let Some(path) = plan.user_properties() else {
        return Ok(());
    };
    let failed = |reason: String| CliError::invalid_file(&path, reason);
    let file_exists = OsDisk.exists(&path).map_err(|error| failed(error.to_string()))?;
    let existing = if file_exists {
        Some(password_from_user_file(plan).ok_or_else(|| {
            failed("the file contains no password; fix its sasl.jaas.config, or remove the file".to_owned())
        })?)
    } else {
        password_from_controller(plan)
    };
    plan.password = Some(existing.unwrap_or_else(|| generate(entropy)));
    let folder = path
        .parent()
        .map_or(Ok(()), |folder| OsDisk.create_dir_all(folder));
    folder
        .and_then(|()| replace_private_file(&path, render_properties(plan).as_bytes()))
        .map_err(|error| failed(error.to_string()))
}

/// Reads the password from the user's file, where it may have been edited.
fn password_from_user_file(plan: &ClusterPlan) -> Option<Secret> {
    let text = read_text(plan.user_properties()?)?;
    match ClientSettings::parse(&text).ok()?.sasl?.credentials {
        SaslCredentials::Password { password, .. } => Some(password),
        _ => None,
    }
}

/// Reads the password from the controllers' configuration of the last start. A cluster accepts initial credentials only
/// once.
fn password_from_controller(plan: &ClusterPlan) -> Option<Secret> {
    let controller = plan.nodes.iter().find(|node| node.role == Role::Controller)?;
    let pairs = parse_properties(&read_text(controller.config_path())?).ok()?;
    let (_, value) = pairs.iter().rfind(|(key, _)| key == INITIAL_CREDENTIALS)?;
    parse_initial_credentials(value)
}

fn read_text(path: PathBuf) -> Option<String> {
    let text = OsDisk.read_file(&path, FILE_BYTES_MAX).ok()?;
    host::decode_text(&text).ok()
}

/// Renders the user's client configuration.
fn render_properties(plan: &ClusterPlan) -> String {
    let mut text = format!(
        "# Password credentials of User:{USER_NAME}, for --command-config of the Kafka tools and \
         `millrace`, and for any Java client.\n# Anyone who can read this file can authenticate as \
         {USER_NAME}.\n"
    );
    let mut line = |line: String| writeln!(text, "{line}").expect("writing to a string cannot fail");
    let secret = plan.password.as_ref().map_or("", Secret::reveal);
    let jaas = format!(
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{USER_NAME}\" password=\"{secret}\";"
    );
    let trusted = plan
        .certificates
        .as_ref()
        .map(|dir| dir.join(OPERATOR).join(TRUSTSTORE));
    let trusted = trusted.unwrap_or_default().display().to_string();
    for (key, value) in [
        ("bootstrap.servers", plan.sasl_addresses()),
        ("security.protocol", "SASL_SSL".to_owned()),
        ("sasl.mechanism", MECHANISM.to_owned()),
        ("sasl.jaas.config", jaas),
        ("ssl.truststore.type", "PEM".to_owned()),
        ("ssl.truststore.location", trusted.clone()),
    ] {
        line(render_property(key, &value));
    }
    line(
        "# For kcat and other librdkafka clients, use these settings in addition to the first lines:"
            .to_owned(),
    );
    line(format!("#   sasl.username={USER_NAME}"));
    line(format!("#   sasl.password={secret}"));
    line(format!("#   ssl.ca.location={trusted}"));
    text
}

/// Checks that the user can authenticate with the password in the file, which may have been changed in the cluster.
///
/// # Errors
/// Returns the connection or authentication error.
pub async fn verify_authentication(plan: &ClusterPlan) -> Result<(), CliError> {
    let conn_config = config_from_file(plan.user_properties().as_deref())?;
    let poll = async || Client::connect(&conn_config).await;
    let connected = Retry::every(RETRY_BACKOFF)
        .with_timeout(AUTH_TIMEOUT)
        .poll_while(poll, Result::is_err);
    connected.await.map(drop).map_err(CliError::from)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use host::{SeededEntropy, replace_file};

    use super::*;
    use crate::up::plan::test_plan as plan;

    /// Returns the password after a start with this seed.
    fn start(dir: &Path, seed: u64) -> Secret {
        let mut plan = plan(dir, true);
        prepare(&mut plan, &SeededEntropy::new(seed)).unwrap();
        for node in &plan.nodes {
            OsDisk.create_dir_all(&node.dir).unwrap();
            replace_file(&OsDisk, &node.config_path(), plan.properties(node).as_bytes()).unwrap();
        }
        plan.password.unwrap()
    }

    #[test]
    fn password_is_generated_once_and_reused() {
        let dir = tempfile::tempdir().unwrap();
        let first = start(dir.path(), 1);
        assert_eq!(first.reveal().len(), 22);
        assert!(start(dir.path(), 2) == first);

        let path = plan(dir.path(), true).user_properties().unwrap();
        OsDisk.remove_file(&path).unwrap();
        assert!(start(dir.path(), 3) == first, "the cluster takes no other one");

        let text = read_text(path.clone())
            .unwrap()
            .replace(first.reveal(), "changed");
        replace_file(&OsDisk, &path, text.as_bytes()).unwrap();
        assert_eq!(start(dir.path(), 4).reveal(), "changed");

        replace_file(&OsDisk, &path, b"security.protocol=PLAINTEXT\n").unwrap();
        let rejected = prepare(&mut plan(dir.path(), true), &SeededEntropy::new(5)).unwrap_err();
        assert!(
            rejected.exit_code() == 2 && rejected.to_string().contains("client.properties: "),
            "{rejected}"
        );
    }

    #[test]
    fn only_a_secure_cluster_gets_the_user() {
        let dir = tempfile::tempdir().unwrap();
        prepare(&mut plan(dir.path(), false), &SeededEntropy::new(1)).unwrap();
        assert!(!dir.path().join("users").exists());
    }
}
