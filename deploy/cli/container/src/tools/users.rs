//! `kafka-configs` for the passwords of SCRAM users.

use std::path::Path;

use cli_admin::user::parse_mechanism;
use cli_client::users;
use cli_io::error::CliError;
use cli_io::terminal::print;
use config::Secret;
use host::Process;
use metadata::security::{ITERATIONS_MIN, ScramMechanism};

use super::connection::Connection;
use crate::pending_format::PendingFormat;

/// Sets the passwords in a running cluster, or keeps them for the first start.
pub async fn set_passwords(
    connection: Option<Connection>,
    name: &str,
    entries: &str,
) -> Result<(), CliError> {
    let passwords = parse_passwords(entries).ok_or_else(|| {
        let reason = "kafka-configs: --add-config must be MECHANISM=[password=PASSWORD]; for quotas, see `millrace quota --help`";
        CliError::usage(reason)
    })?;
    if let Some(connection) = connection {
        let mut client = connection.connect().await?;
        for (mechanism, iterations, password) in passwords {
            users::set(
                &mut client,
                name,
                &[(mechanism, iterations)].into(),
                &Secret::new(password),
            )
            .await?;
        }
    } else if is_before_broker_start() {
        let entry = |(mechanism, iterations, password): (ScramMechanism, i32, &str)| {
            format!(
                "{}=[name=\"{name}\",password=\"{password}\",iterations={iterations}]",
                mechanism.name()
            )
        };
        let mut pending = PendingFormat::load()?;
        pending.scram_credentials.extend(passwords.into_iter().map(entry));
        pending.store()?;
    } else {
        let reason = "kafka-configs: Millrace does not use ZooKeeper, so pass a broker to --bootstrap-server, or use `millrace user set`";
        return Err(CliError::usage(reason));
    }
    print(&format!("Completed updating config for user {name}."));
    Ok(())
}

/// Parses entries such as `SCRAM-SHA-256=[iterations=8192,password=secret]`.
fn parse_passwords(text: &str) -> Option<Vec<(ScramMechanism, i32, &str)>> {
    let mut passwords = Vec::new();
    for entry in text.trim().strip_suffix(']')?.split("],") {
        let (mechanism, fields) = entry.split_once("=[")?;
        let mut iterations = ITERATIONS_MIN;
        let mut password = None;
        for field in fields.split(',') {
            match field.split_once('=')? {
                ("iterations", count) => iterations = count.parse().ok()?,
                ("password", text) => password = Some(text),
                _ => return None,
            }
        }
        passwords.push((parse_mechanism(mechanism).ok()?, iterations, password?));
    }
    Some(passwords)
}

fn is_before_broker_start() -> bool {
    let is_broker = |process: Process| {
        let spec = process.launch_spec();
        spec.is_some_and(|spec| spec.program.ends_with(Path::new("millrace-broker")))
    };
    let has_broker_variables = host::env_vars()
        .iter()
        .any(|(name, _)| name.ends_with("_LISTENERS"));
    has_broker_variables && !Process::all().into_iter().any(is_broker)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scram_configs_are_parsed_and_others_are_rejected() {
        let parsed =
            parse_passwords("SCRAM-SHA-256=[password=a=b],SCRAM-SHA-512=[iterations=8192,password=c]")
                .unwrap();
        let fields: Vec<_> = parsed
            .iter()
            .map(|(_, iterations, password)| (*iterations, *password))
            .collect();
        assert_eq!(fields, [(4096, "a=b"), (8192, "c")]);
        for text in [
            "producer_byte_rate=1",
            "SCRAM-SHA-256=[iterations=1]",
            "SCRAM-SHA-256=[password=a,b]",
            "]",
        ] {
            assert!(parse_passwords(text).is_none(), "{text}");
        }
    }
}
