//! Executes a parsed command line and returns the exit code.

use std::io::Write as _;
use std::process::ExitCode;

use cli_admin::log_dump::LogCommand;
use cli_admin::{
    acl, audit, clients, cluster, cluster_file, config, controller, explain, features, group, keys, log_dump,
    loss, metadata, mirror, partition, profile, quota, ready, schema, status, store, topic, topic_policy,
    transaction, user,
};
use cli_bench::{bench, drill};
use cli_io::error::CliError;
use cli_io::terminal::{self, Style, TrackedStdout, eprint};
use cli_nodes::{broker, certificates, init, kubernetes, roll, up};
use cli_records::{consume, produce, replay, search};

use crate::args::{Cli, ClusterCommands, Command};

/// Runs the command and prints any error.
pub fn run(cli: &Cli) -> ExitCode {
    let style = if cli.json { Style::Json } else { Style::Text };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    let result = match runtime {
        Ok(runtime) => {
            let result = runtime.block_on(run_to_completion(&cli.command, style));
            // A pending name lookup must not delay the exit.
            runtime.shutdown_timeout(std::time::Duration::from_secs(1));
            result
        }
        Err(error) => Err(CliError::io("cannot start the async runtime", &error)),
    };
    let code = match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(err @ (CliError::StdoutClosed | CliError::Negative)) => ExitCode::from(err.exit_code()),
        Err(err) => {
            let message = cli_client::advice::complete(&err.to_string());
            if style == Style::Json {
                terminal::eprint_json(&serde_json::json!({ "error": message }));
            } else {
                message
                    .lines()
                    .for_each(|line| eprint(&format!("millrace: {line}")));
            }
            ExitCode::from(err.exit_code())
        }
    };
    terminal::flush();
    code
}

async fn run_to_completion(command: &Command, style: Style) -> Result<(), CliError> {
    dispatch(command, style).await?;
    match command {
        // A closed stdout is not an error here: `up`, `container` and `console` do not depend on their readers, and the reader of `consume` or `search` may
        // have had enough.
        Command::Up(_)
        | Command::Container(_)
        | Command::Console(_)
        | Command::Consume(_)
        | Command::Search(_) => Ok(()),
        _ => terminal::check_stdout(),
    }
}

async fn dispatch(command: &Command, style: Style) -> Result<(), CliError> {
    match command {
        Command::Up(args) => up::run(args, style).await,
        Command::Container(command) => cli_container::run(command, style).await,
        Command::Console(args) => cli_console::run(args, style).await,
        Command::Profile(command) => profile::run(command, style),
        Command::Topic { command } => topic::run(command, style).await,
        Command::Produce(args) => produce::run(args, style).await,
        Command::Consume(args) => consume::run(args, style).await,
        Command::Search(args) => search::command::search(args, style).await,
        Command::Replay(args) => replay::run(args, style).await,
        Command::Schema(command) => schema::run(command, style).await,
        Command::Config { command } => config::run(command, style).await,
        Command::Acl { command } => acl::run(command, style).await,
        Command::User { command } => user::run(command, style).await,
        Command::Quota { command } => quota::run(command, style).await,
        Command::Policy { command } => topic_policy::run(command, style).await,
        Command::Audit(args) => audit::run(args, style).await,
        Command::Apply(args) => cluster_file::apply(args, style).await,
        Command::Export(at) => cluster_file::export(at, style).await,
        Command::Group { command } => group::run(command, style).await,
        Command::Clients(args) => clients::run(args, style).await,
        Command::Transaction { command } => transaction::run(command, style).await,
        Command::Mirror { command } => mirror::run(command, style).await,
        Command::Certificates { command } => certificates::run(command, style),
        Command::Broker { command } => broker::run(command, style).await,
        Command::Partition { command } => partition::run(command, style).await,
        Command::Controller { command } => controller::run(command, style).await,
        Command::Features { command } => features::run(command, style).await,
        Command::Metadata { command } => metadata::run(command, style).await,
        Command::Cluster(ClusterCommands::Init(args)) => init::run(args, style),
        Command::Cluster(ClusterCommands::Apply(args)) => cli_nodes::apply::run(args, style).await,
        Command::Cluster(ClusterCommands::Admin(command)) => cluster::run(command, style).await,
        Command::Loss(command) => loss::run(command, style).await,
        Command::Explain(args) => explain::run(args, style).await,
        Command::Kubernetes { command } => kubernetes::run(command, style).await,
        Command::Log {
            command: LogCommand::Dump(args),
        } => log_dump::run(args, style),
        Command::Log {
            command: LogCommand::Scrub(args),
        } => cli_admin::log_scrub::run(args, style).await,
        Command::Status(args) => status::run(args, style).await,
        Command::Log {
            command: LogCommand::Truncated { dirs },
        } => cli_admin::log_truncated::run(dirs, style),
        Command::Store(command) => store::run(command, style).await,
        Command::Ready { node } => ready::run(node, style).await,
        Command::Bench(args) => bench::run(args, style).await,
        Command::Roll(command) => roll::run(command, style).await,
        Command::Drill(args) => drill::run(args, style).await,
        Command::Completion { shell } => {
            print_completion(*shell, style);
            Ok(())
        }
        Command::Keys => {
            keys::run(style);
            Ok(())
        }
    }
}

fn print_completion(shell: clap_complete::Shell, style: Style) {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::parser(), "millrace", &mut script);
    match style {
        Style::Json => {
            terminal::print_json(&serde_json::json!({ "script": String::from_utf8_lossy(&script) }))
        }
        // A write error is recorded for `check_stdout`.
        Style::Text => {
            let _ = TrackedStdout.write_all(&script);
        }
    }
}
