//! A command line from its words to its exit code.

use std::io::Write as _;
use std::process::ExitCode;

use clap::CommandFactory as _;

use crate::args::{Cli, Command, LogCommand};
use crate::commands::{
    acl, bench, broker, certificates, config, consume, controller, drill, explain, features, group, keys,
    kubernetes, metadata, partition, produce, ready, segment, status, topic, transaction, up,
};
use crate::outcome::Failure;
use crate::terminal::{self, Answers, Style, tell};

/// Carries a command line out, and tells what went wrong.
pub fn run(cli: &Cli) -> ExitCode {
    let style = if cli.json { Style::Json } else { Style::Text };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    let ended = match runtime {
        Ok(runtime) => {
            let ended = runtime.block_on(to_its_end(&cli.command, style));
            // A name that is still being resolved must not hold the end up.
            runtime.shutdown_timeout(std::time::Duration::from_secs(1));
            ended
        }
        Err(error) => Err(Failure::machine("no threads to run on", &error)),
    };
    let code = match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure @ (Failure::ReaderGone | Failure::No)) => ExitCode::from(failure.code()),
        Err(failure) => {
            if style == Style::Json {
                tell(&serde_json::json!({ "error": failure.to_string() }).to_string());
            } else {
                failure
                    .to_string()
                    .lines()
                    .for_each(|line| tell(&format!("millrace: {line}")));
            }
            ExitCode::from(failure.code())
        }
    };
    terminal::settle();
    code
}

async fn to_its_end(command: &Command, style: Style) -> Result<(), Failure> {
    carry_out(command, style).await?;
    match command {
        // The cluster is not there for whoever read where it is, and a reader of records may have had enough.
        Command::Up(_) | Command::Consume(_) => Ok(()),
        _ => terminal::delivered(),
    }
}

async fn carry_out(command: &Command, style: Style) -> Result<(), Failure> {
    match command {
        Command::Up(args) => up::run(args, style).await,
        Command::Topic { command } => topic::run(command, style).await,
        Command::Produce(args) => produce::run(args, style).await,
        Command::Consume(args) => consume::run(args, style).await,
        Command::Config { command } => config::run(command, style).await,
        Command::Acl { command } => acl::run(command, style).await,
        Command::Group { command } => group::run(command, style).await,
        Command::Transaction { command } => transaction::run(command, style).await,
        Command::Certificates { command } => certificates::run(command, style),
        Command::Broker { command } => broker::run(command, style).await,
        Command::Partition { command } => partition::run(command, style).await,
        Command::Controller { command } => controller::run(command, style).await,
        Command::Features { command } => features::run(command, style).await,
        Command::Metadata { command } => metadata::run(command, style).await,
        Command::Explain(args) => explain::run(args, style).await,
        Command::Kubernetes { command } => kubernetes::run(command).await,
        Command::Log {
            command: LogCommand::Dump(args),
        } => segment::run(args, style),
        Command::Status(args) => status::run(args, style).await,
        Command::Ready { node } => ready::run(node, style).await,
        Command::Bench(args) => bench::run(args, style).await,
        Command::Drill(args) => drill::run(args, style).await,
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut Cli::command(), "millrace", &mut script);
            // Why it was not taken is remembered.
            let _ = Answers.write_all(&script);
            Ok(())
        }
        Command::Keys => {
            keys::run(style);
            Ok(())
        }
    }
}
