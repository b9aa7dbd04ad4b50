//! `millrace kubernetes signal`: kills or pauses one pod's node for `millrace drill --pods`, from a pod that shares the
//! host's PID namespace.

use std::time::Duration;

use clap::Args;
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use host::{Clock as _, OsClock, Process};
use rustix::process::{Signal, pidfd_send_signal};
use tokio::time::sleep;

use crate::up::foreign_nodes;

const PROGRAMS: [&str; 2] = ["millrace-broker", "millrace-controller"];

/// Options of `kubernetes signal`.
#[derive(Debug, Args)]
pub struct SignalArgs {
    /// Namespace of the target pod.
    #[arg(long, value_name = "NAME")]
    namespace: String,
    /// Name of the target pod.
    #[arg(long, value_name = "NAME")]
    pod: String,
    /// Time to send the signal, in milliseconds since 1970. Nothing is done if it has passed.
    #[arg(long, value_name = "MS")]
    at: i64,
    /// Pause the node instead of killing it, until this command is stopped or this time has passed.
    #[arg(long, value_name = "SECONDS", value_parser = parse_duration)]
    pause: Option<Duration>,
}

/// Waits for the given time and sends the signal.
pub async fn run(args: &SignalArgs, interrupt: &mut Interrupt) -> Result<(), CliError> {
    let node_pidfd = |process: Process| {
        let handle = foreign_nodes::open_pidfd(process.pid()).ok()?;
        let launch = process.launch_spec()?;
        let has = |name: &str, value: &str| launch.env.contains(&(name.into(), value.into()));
        let is_node = PROGRAMS.iter().any(|program| launch.program.ends_with(program));
        (is_node && has("NAMESPACE", &args.namespace) && has("POD", &args.pod)).then_some(handle)
    };
    let node = Process::all().into_iter().find_map(node_pidfd);
    let node = node.ok_or_else(|| {
        CliError::Failed(format!(
            "no process of the pod {} is visible on this Kubernetes node",
            args.pod
        ))
    })?;
    let send =
        |signal| pidfd_send_signal(&node, signal).map_err(|error| CliError::io(&args.pod, &error.into()));
    let left = u64::try_from(args.at.saturating_sub(OsClock::new().wall().0));
    let left =
        left.map_err(|_| CliError::Failed("the time given with --at has already passed".to_owned()))?;
    tokio::select! {
        () = sleep(Duration::from_millis(left)) => {}
        () = interrupt.recv() => return Ok(()),
    }
    let Some(pause) = args.pause else {
        return send(Signal::KILL);
    };
    send(Signal::STOP)?;
    tokio::select! {
        () = sleep(pause) => {}
        () = interrupt.recv() => {}
    }
    send(Signal::CONT)
}
