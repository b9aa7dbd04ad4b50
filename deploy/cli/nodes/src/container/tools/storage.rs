//! The tools that prepare a cluster: `kafka-storage`, and `kafka-configs` for SCRAM users.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use cli_admin::user::parse_mechanism;
use cli_client::users;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use cli_io::terminal::print;
use config::Secret;
use host::{Entropy as _, OsEntropy, Process};
use ids::Uuid;
use metadata::security::{ITERATIONS_MIN, ScramMechanism};

use super::connection::Connection;
use crate::container::pending_format::PendingFormat;

/// Options of `kafka-storage`.
#[derive(Args)]
pub struct StorageArgs {
    #[command(subcommand)]
    action: StorageAction,
}

#[derive(Subcommand)]
enum StorageAction {
    RandomUuid,
    /// Keeps the cluster ID and the users for the next start in this container, which formats the directories.
    Format {
        #[arg(long, short = 't', allow_hyphen_values = true)]
        cluster_id: String,
        #[arg(long, short = 'S')]
        add_scram: Vec<String>,
        /// Has no effect.
        #[arg(long, short)]
        config: Option<PathBuf>,
        /// Has no effect.
        #[arg(long, short = 'g', aliases = ["standalone", "no-initial-controllers"], action = clap::ArgAction::Count)]
        ignore_formatted: u8,
    },
}

/// Runs `kafka-storage`.
pub fn run(args: StorageArgs) -> Result<(), CliError> {
    match args.action {
        StorageAction::RandomUuid => {
            let random_bits = || u128::from(OsEntropy.next_u64()) << 64 | u128::from(OsEntropy.next_u64());
            print(&Uuid::generate(random_bits).to_string());
        }
        StorageAction::Format {
            cluster_id,
            add_scram,
            ..
        } => {
            PendingFormat::add(Some(cluster_id), add_scram)?;
            print("The next start in this container formats any empty directory.");
        }
    }
    Ok(())
}

/// Options of `kafka-configs`.
#[derive(Args)]
pub struct ConfigsArgs {
    #[arg(long, value_name = "HOST:PORT", required_unless_present = "zookeeper")]
    bootstrap_server: Option<CommaList<Address>>,
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Only in a broker's container, before the broker starts.
    #[arg(long, conflicts_with = "bootstrap_server")]
    zookeeper: Option<String>,
    #[arg(long, required = true)]
    alter: bool,
    #[arg(long, value_parser = ["users"], required_unless_present = "user")]
    entity_type: Option<String>,
    #[arg(long, required_unless_present = "user", conflicts_with = "user")]
    entity_name: Option<String>,
    #[arg(long)]
    user: Option<String>,
    #[arg(long, value_name = "MECHANISM=[password=PASSWORD]")]
    add_config: String,
}

/// Sets the passwords in a running cluster, or keeps them for the first start.
pub async fn set_scram_user(args: ConfigsArgs) -> Result<(), CliError> {
    let name = args.entity_name.or(args.user).unwrap_or_default();
    let passwords = parse_passwords(&args.add_config).ok_or_else(|| {
        let reason = "kafka-configs: --add-config must be MECHANISM=[password=PASSWORD]; for quotas, see `millrace quota --help`";
        CliError::Usage(vec![reason.to_owned()])
    })?;
    if let Some(bootstrap_server) = args.bootstrap_server {
        let connection = Connection {
            bootstrap_server,
            command_config: args.command_config,
        };
        let mut client = connection.connect().await?;
        for (mechanism, iterations, password) in passwords {
            users::set(
                &mut client,
                &name,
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
        PendingFormat::add(None, passwords.into_iter().map(entry).collect())?;
    } else {
        let reason = "kafka-configs: Millrace does not use ZooKeeper, so pass a broker to --bootstrap-server, or use `millrace user set`";
        return Err(CliError::Usage(vec![reason.to_owned()]));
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
