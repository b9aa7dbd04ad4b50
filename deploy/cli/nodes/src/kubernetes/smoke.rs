//! `kubernetes test`: writes a record to a temporary topic and reads it back, with the commands that a user would run.

use std::process::Stdio;

use clap::Args;
use cli_client::profiles::{NO_PROFILE, PROFILE_VARIABLE};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print};
use host::{Entropy as _, OsEntropy};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::credentials::{MECHANISM, admin_password, jaas_config};

const RECORD: &str = "hello\n";

/// Options of `test`. The connection settings come from the MILLRACE_ variables.
#[derive(Debug, Args)]
pub struct TestArgs {
    /// Authenticate as this user, with the password in ADMIN_PASSWORD.
    #[arg(long, value_name = "USER")]
    admin: Option<String>,
}

/// Runs the test, and deletes its topic even if it fails.
pub async fn run(args: &TestArgs, style: Style) -> Result<(), CliError> {
    let topic = format!("millrace-test-{:x}", OsEntropy.next_u64());
    millrace(args, &format!("topic create {topic} --partitions=1"), "").await?;
    let round_trip = async {
        millrace(args, &format!("produce {topic}"), RECORD).await?;
        millrace(
            args,
            &format!("consume {topic} --from-beginning --max-messages=1 --timeout=60"),
            "",
        )
        .await
    };
    let read = round_trip.await;
    let deleted = millrace(args, &format!("topic delete {topic}"), "").await;
    if read? != RECORD.as_bytes() {
        return Err(CliError::Failed(
            "the consumed record differs from the produced one".to_owned(),
        ));
    }
    deleted?;
    if style == Style::Text {
        print("a record was produced and consumed");
    }
    Ok(())
}

async fn millrace(args: &TestArgs, line: &str, input: &str) -> Result<Vec<u8>, CliError> {
    let failed = |error| CliError::io(&format!("cannot run `millrace {line}`"), &error);
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    if let Some(user) = &args.admin {
        command.env("MILLRACE_CLIENT_SASL_MECHANISM", MECHANISM.name());
        command.env(
            "MILLRACE_CLIENT_SASL_JAAS_CONFIG",
            jaas_config(user, &admin_password()?),
        );
    }
    command
        .args(line.split(' '))
        .env(PROFILE_VARIABLE, NO_PROFILE)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut child = command.spawn().map_err(failed)?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(input.as_bytes()).await.map_err(failed)?;
    }
    let output = child.wait_with_output().await.map_err(failed)?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(CliError::Failed(format!("`millrace {line}` failed")))
    }
}
