//! Graceful shutdown: the brokers transfer leadership while the controllers are still running, and then the controllers
//! stop.

use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::interrupt::Interrupt;
use config::Role;
use rustix::process::Signal;
use tokio::time::{interval, sleep};

use super::nodes::Supervisor;

/// The shutdown timeout for the nodes of one role.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);

/// The shutdown timeout for brokers if there is no quorum to transfer leadership.
const NO_QUORUM_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout after the second SIGTERM.
const SECOND_TERM_TIMEOUT: Duration = Duration::from_secs(10);

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Stops the brokers, then the controllers. After a timeout it sends a second SIGTERM, which makes a broker exit
/// cleanly without waiting for a controller. Another timeout, or a second signal from the user, kills the remaining
/// nodes.
///
/// # Errors
/// Fails if a node had to be killed.
pub async fn graceful_shutdown(nodes: &mut Supervisor, signals: &mut Interrupt) -> Result<(), CliError> {
    let mut killed = Vec::new();
    for role in [Role::Broker, Role::Controller] {
        if !nodes.running_with_role(role).is_empty() {
            killed.extend(stop(nodes, signals, role).await);
        }
    }
    if killed.is_empty() {
        return Ok(());
    }
    Err(CliError::Failed(format!(
        "had to kill {}; these nodes recover their logs at the next start",
        killed.join(", ")
    )))
}

/// The escalation stage of a shutdown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Escalation {
    FirstTerm,
    SecondTerm,
    Killed,
}

/// Stops the nodes of a role, and returns those that had to be killed.
async fn stop(nodes: &mut Supervisor, signals: &mut Interrupt, role: Role) -> Vec<String> {
    let running = nodes.running_with_role(role).join(", ");
    eprint(&format!("stopping {}s: {running}", role.name()));
    nodes.signal(role, Signal::TERM);
    let no_quorum = if role == Role::Broker {
        nodes.no_quorum_reason()
    } else {
        None
    };
    if let Some(reason) = &no_quorum {
        eprint(&format!(
            "{reason}, so the brokers cannot transfer leadership; they stop without a controlled \
             shutdown after {} s",
            NO_QUORUM_TIMEOUT.as_secs()
        ));
    }
    let deadline = sleep(if no_quorum.is_some() {
        NO_QUORUM_TIMEOUT
    } else {
        SHUTDOWN_TIMEOUT
    });
    tokio::pin!(deadline);
    let mut progress = interval(PROGRESS_INTERVAL);
    progress.reset();
    let mut escalation = Escalation::FirstTerm;
    let mut killed = Vec::new();
    while !nodes.running_with_role(role).is_empty() {
        tokio::select! {
            exited = nodes.next_exit() => eprint(&format!("{} stopped ({})", exited.name, exited.status)),
            () = &mut deadline, if escalation != Escalation::Killed => {
                if escalation == Escalation::FirstTerm {
                    escalation = Escalation::SecondTerm;
                    eprint(&format!("sending SIGTERM again to {}", nodes.running_with_role(role).join(", ")));
                    nodes.signal(role, Signal::TERM);
                    deadline.set(sleep(SECOND_TERM_TIMEOUT));
                } else {
                    escalation = Escalation::Killed;
                    killed = kill(nodes, role, "shutdown timed out");
                }
            }
            _ = progress.tick(), if escalation == Escalation::FirstTerm && no_quorum.is_none() => eprint(&format!(
                "still waiting for {}; press Ctrl-C again to kill the remaining nodes",
                nodes.running_with_role(role).join(", ")
            )),
            () = signals.recv(), if escalation != Escalation::Killed => {
                escalation = Escalation::Killed;
                killed = kill(nodes, role, "second signal");
            }
        }
    }
    killed
}

fn kill(nodes: &Supervisor, role: Role, reason: &str) -> Vec<String> {
    let left = nodes.running_with_role(role);
    eprint(&format!("killing {}: {reason}", left.join(", ")));
    nodes.signal(role, Signal::KILL);
    left
}
