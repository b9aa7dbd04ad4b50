//! `kafka-console-producer` and `kafka-console-consumer`, which run `millrace produce` and `millrace consume`.

use std::process::ExitStatus;
use std::time::Duration;

use clap::Args;
use cli_client::describe::request_automatic_creation;
use cli_io::error::CliError;
use host::{Clock as _, OsClock};
use tokio::process::Command;

use super::connection::Connection;
use crate::up::nodes::describe_exit;
use crate::up::orphans::exit_with_parent;

/// Options of `kafka-console-producer`.
#[derive(Args)]
pub struct ProducerArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long)]
    topic: String,
}

/// Options of `kafka-console-consumer`.
#[derive(Args)]
pub struct ConsumerArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long)]
    topic: String,
    #[arg(long)]
    group: Option<String>,
    #[arg(long)]
    from_beginning: bool,
    #[arg(long)]
    max_messages: Option<u64>,
    #[arg(long)]
    timeout_ms: Option<u64>,
}

/// Writes each line of standard input as a record.
pub async fn produce(args: ProducerArgs) -> Result<(), CliError> {
    check_status(run_millrace(&args.connection, &args.topic, vec!["produce".to_owned()]).await?)
}

/// Prints the value of each record.
pub async fn consume(args: ConsumerArgs) -> Result<(), CliError> {
    let start = if args.from_beginning { "beginning" } else { "end" };
    let mut words = vec![
        "consume".to_owned(),
        "--isolation=read_uncommitted".to_owned(),
        format!("--offset={start}"),
    ];
    let timeout = args.timeout_ms.map(Duration::from_millis);
    words.extend(args.group.map(|group| format!("--group={group}")));
    words.extend(args.max_messages.map(|count| format!("--max-messages={count}")));
    words.extend(timeout.map(|timeout| format!("--timeout={}", timeout.as_secs_f64())));
    let clock = OsClock::new();
    let started_at = clock.now();
    let status = run_millrace(&args.connection, &args.topic, words).await?;
    // Kafka's tool succeeds when its timeout expires.
    if status.code() == Some(1) && timeout.is_some_and(|timeout| clock.now().since(started_at) >= timeout) {
        return Ok(());
    }
    check_status(status)
}

async fn run_millrace(
    connection: &Connection,
    topic: &str,
    words: Vec<String>,
) -> Result<ExitStatus, CliError> {
    request_automatic_creation(&mut connection.connect().await?, topic).await?;

    let failed = |error| CliError::io("cannot run millrace", &error);
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    command.args(words);
    command.args(
        connection
            .bootstrap_server
            .0
            .iter()
            .map(|address| format!("--bootstrap={address}")),
    );
    if let Some(path) = &connection.command_config {
        command.arg("--command-config").arg(path);
    }
    exit_with_parent(command.args(["--", topic]))
        .status()
        .await
        .map_err(failed)
}

fn check_status(status: ExitStatus) -> Result<(), CliError> {
    if status.success() {
        return Ok(());
    }
    Err(CliError::Failed(describe_exit(status)))
}
