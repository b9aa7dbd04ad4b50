//! Formats a password for the configuration of a controller or a client, whatever characters it contains.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cli_io::error::CliError;
use host::OsEntropy;
use ids::properties::render_property;
use metadata::security::{ITERATIONS_MIN, ScramMechanism};

use crate::up::password::INITIAL_CREDENTIALS;

/// The mechanism that the chart enables.
pub const MECHANISM: ScramMechanism = ScramMechanism::Sha512;

/// Returns the admin password, which the chart passes in a variable.
pub fn admin_password() -> Result<String, CliError> {
    let password = host::env_var("ADMIN_PASSWORD").filter(|password| !password.is_empty());
    password.ok_or_else(|| CliError::usage("ADMIN_PASSWORD is empty; check the admin Secret"))
}

/// Returns the property that creates the first user. The password is salted, because the property has no escapes. The
/// salt of the previous file is reused, so that the file changes only with the password.
pub fn initial_credential(user: &str, password: &str, previous_file: &str) -> String {
    let previous_file = previous_file.replace('\\', "");
    let salt = (previous_file.split(','))
        .find_map(|field| STANDARD.decode(field.strip_prefix("salt=")?).ok())
        .unwrap_or_else(|| sasl::generate_salt(&OsEntropy).to_vec());
    let salted = STANDARD.encode(sasl::salted_password(MECHANISM, password, &salt, ITERATIONS_MIN));
    let mechanism = MECHANISM.name();
    let salt = STANDARD.encode(salt);
    render_property(
        INITIAL_CREDENTIALS,
        &format!("{mechanism}=[name=\"{user}\",salt={salt},saltedpassword={salted}]"),
    )
}

/// Returns a client's `sasl.jaas.config`.
pub fn jaas_config(user: &str, password: &str) -> String {
    let [user, password] = [user, password].map(|text| {
        text.replace('\\', "\\\\")
            .replace('"', "\\\"")
            .replace('\n', "\\n")
            .replace('\r', "\\r")
    });
    format!(
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{user}\" \
         password=\"{password}\";"
    )
}

#[cfg(test)]
mod tests {
    use config::{ControllerSettings, InitialSecret, NodeConfig};

    use super::*;

    const PASSWORD: &str = "a;b,c${POD}d\",e]f";

    #[test]
    fn a_controller_accepts_a_password_with_special_characters() {
        let file = format!(
            "process.roles=controller\nnode.id=1\nlog.dirs=/d\nlisteners=CONTROLLER://localhost:9093\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@localhost:9093\n{}",
            initial_credential("admin", PASSWORD, "")
        );
        let config = NodeConfig::resolve(Some(&file), &[], &[]).unwrap();
        let user = ControllerSettings::from_config(&config)
            .unwrap()
            .initial_credentials
            .remove(0);
        let InitialSecret::Salted {
            salted_password,
            salt,
        } = user.secret
        else {
            panic!("the password is not salted");
        };
        assert_eq!(
            salted_password,
            sasl::salted_password(user.mechanism, PASSWORD, &salt, user.iterations)
        );
    }

    #[test]
    fn the_credential_changes_only_with_the_password() {
        let first = initial_credential("admin", PASSWORD, "");
        assert_eq!(initial_credential("admin", PASSWORD, &first), first);
        assert_ne!(initial_credential("admin", "other", &first), first);
    }
}
