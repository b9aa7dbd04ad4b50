//! `millrace console`: a web console that shows the cluster live, explains its problems, and makes everyday changes.
//!
//! From the top layer down: `http` authenticates requests and routes them; `pages` has one module per page; `request`
//! is what a page gets; `access` applies the ACLs to what `monitor` has observed; `record_browser` reads records; `ui` renders.
//!
//! This crate must not have its own version of anything that a command does. It calls the commands' code.
#![deny(clippy::unwrap_used)]

mod access;
pub mod args;
mod audit_events;
mod command_line;
mod http;
mod metrics;
mod monitor;
mod pages;
mod record_browser;
mod request;
mod sessions;
pub mod settings;
mod ui;

use std::sync::Arc;

use cli_io::address::Address;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{Style, print, print_json_line, progress};
use net::BoundSockets;
use serde_json::json;
use tokio::task::LocalSet;

use args::ConsoleArgs;
use request::Console;
use settings::ConsoleSettings;

/// Serves the console until Ctrl-C.
///
/// # Errors
/// Exit code 2 if the options are unsafe or incomplete. Also fails if the port is taken.
pub fn run(args: &ConsoleArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ConsoleArgs, style: Style) -> Result<(), CliError> {
    let listen = &args.listen;
    let mut interrupt = Interrupt::new()?;
    let sockets = net::bind(Some(&listen.host), listen.port)
        .and_then(BoundSockets::listen_early)
        .map_err(|error| {
            CliError::Failed(format!(
                "cannot listen on {listen}: {error}; choose another address with --listen"
            ))
        })?;
    let is_loopback = sockets
        .addresses()
        .iter()
        .all(|address| address.ip().is_loopback());
    let settings = args.settings(is_loopback)?;
    let log = settings.audit.clone();
    if let Some(path) = &args.audit_log {
        audit_events::start(&log, path).map_err(CliError::Failed)?;
    }
    let bind_metrics = |address: &Address| {
        observe::bind(&address.host, address.port).map_err(|error| {
            CliError::Failed(format!(
                "cannot listen on {address}: {error}; change --metrics-listener"
            ))
        })
    };
    let metrics_endpoint = args.metrics_listener.as_ref().map(bind_metrics).transpose()?;
    let (url, console) = start_console(settings, sockets)?;
    let _metrics = metrics_endpoint
        .map(|endpoint| task::spawn_guarded(endpoint.serve(Arc::new(metrics::ConsoleMetrics::new(console)))));
    match style {
        Style::Json => print_json_line(&json!({ "url": url })),
        Style::Text => print(&format!("The console is at {url}")),
    }
    interrupt.recv().await;
    log.close().await;
    Ok(())
}

/// Serves the console until the process exits, and returns the address to open.
///
/// The console has a thread of its own, because the commands' futures are not `Send`.
///
/// # Errors
/// Fails if the thread cannot be started.
pub fn start(settings: ConsoleSettings, sockets: BoundSockets) -> Result<String, CliError> {
    Ok(start_console(settings, sockets)?.0)
}

fn start_console(
    settings: ConsoleSettings,
    sockets: BoundSockets,
) -> Result<(String, Arc<Console>), CliError> {
    let failed = |error| CliError::io("cannot start the console", &error);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(failed)?;
    let url = settings.url(sockets.port());
    let listener = {
        let _context = runtime.enter();
        sockets.listen().map_err(failed)?
    };
    let console = Arc::new(Console::new(settings));
    let shared = Arc::clone(&console);
    let serve = move || {
        progress::silence_this_thread();
        LocalSet::new().block_on(&runtime, async {
            tokio::join!(
                monitor::run(&console.monitor),
                monitor::check::run(&console.monitor, &console.check),
                http::serve(Arc::clone(&console), listener)
            );
        });
    };
    // Unoptimized builds need a large stack for the commands' futures.
    let thread = std::thread::Builder::new()
        .name("console".to_owned())
        .stack_size(16 << 20);
    task::spawn_thread_with(thread, serve).map_err(failed)?;
    Ok((url, shared))
}
