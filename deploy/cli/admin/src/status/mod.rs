//! `millrace status`: queries the nodes, and shows their state and all findings. Anything that cannot be queried is reported
//! as unknown, never as healthy.

pub mod args;
mod certificates;
mod disks;
pub mod from_image;
pub mod gather;
mod internal_topics;
mod offline_logs;
mod partitions;
pub mod render;
mod scale_down;
#[cfg(test)]
mod tests;
pub mod transactions;
pub mod view;

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{self, Style, clear_screen, eprint, print_json, print_lines};

use args::StatusArgs;
use gather::collect_status;
use render::lines;

/// Collects and prints the status.
///
/// # Errors
/// Fails if no broker responds or, with `--check`, if there is a problem or something is unknown.
pub fn run(args: &StatusArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &StatusArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.at.conn_config()?;
    match args.watch {
        None => once(args, &conn_config, style).await,
        Some(seconds) => watch(args, &conn_config, Duration::from_secs(seconds), style).await,
    }
}

/// Refreshes the status until interrupted. Errors are printed and do not end the loop.
async fn watch(
    args: &StatusArgs,
    conn_config: &ConnectionConfig,
    period: Duration,
    style: Style,
) -> Result<(), CliError> {
    let mut interrupt = Interrupt::new()?;
    loop {
        let displayed = tokio::select! {
            displayed = collect_status(args, conn_config) => displayed,
            () = interrupt.recv() => return Ok(()),
        };
        match (&displayed, style) {
            (Ok(view), Style::Json) => cli_io::terminal::print_json_line(&view.to_json(&view.findings())),
            (Ok(view), Style::Text) => {
                clear_screen();
                print_lines(lines(view, &view.findings()));
            }
            (Err(error), _) => eprint(&format!("millrace: {error}")),
        }
        terminal::check_stdout()?;
        tokio::select! {
            () = tokio::time::sleep(period) => {}
            () = interrupt.recv() => return Ok(()),
        }
    }
}

async fn once(args: &StatusArgs, conn_config: &ConnectionConfig, style: Style) -> Result<(), CliError> {
    let view = collect_status(args, conn_config).await?;
    let findings = view.findings();
    match style {
        Style::Json => print_json(&view.to_json(&findings)),
        Style::Text => print_lines(lines(&view, &findings)),
    }
    let problems = view::lines_of(&findings, findings::Severity::is_problem);
    let bad = !view.broker_responded || (args.check && !problems.is_empty());
    if bad {
        Err(CliError::Failed(problems.join("\n")))
    } else {
        Ok(())
    }
}
