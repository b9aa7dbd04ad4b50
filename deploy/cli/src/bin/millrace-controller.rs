//! `millrace-controller`: reads its configuration, runs a controller, and stops in order on SIGTERM or SIGINT.
//!
//! Exit codes: 0 after an orderly stop, 1 when the node could not go on, 2 when it could not begin: the configuration or what
//! it names is wrong. Nothing was changed then.

use std::process::ExitCode;

use clap::Parser;
use controller::run::run;
use millrace::node::NodeArgs;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The consensus library tells much that is no change of state of the node, and calls it an error when a change of the voters
/// must be tried again, which the node tells itself.
const LOG_LEVELS: &str = "info,openraft=error,openraft::raft::api::management=off,sled=warn";

/// A Millrace controller.
#[derive(Debug, Parser)]
#[command(name = "millrace-controller", version)]
struct Arguments {
    #[command(flatten)]
    node: NodeArgs,
}

fn main() -> ExitCode {
    observe::install_panic_hook();
    let arguments = Arguments::parse();
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(observe::stderr)
        .with_ansi(host::stderr_supports_color())
        .with_target(false);
    tracing_subscriber::registry()
        .with(observe::log_filter(LOG_LEVELS))
        .with(lines)
        .init();
    arguments.node.run("millrace-controller", run)
}
