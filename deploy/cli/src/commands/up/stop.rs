//! The orderly end: brokers hand their leaderships over while controllers are there to take note, then these stop.

use std::time::Duration;

use rustix::process::Signal;
use tokio::time::{interval, sleep};

use super::nodes::Supervisor;
use super::plan::Role;
use crate::error::CliError;
use crate::terminal::eprint;
use crate::terminal::interrupt::Interrupt;

/// How long the nodes of a role may take.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);

/// How long brokers may take that no quorum of controllers can relieve of their leaderships.
const NO_QUORUM_TIMEOUT: Duration = Duration::from_secs(5);

/// How long nodes may take that were asked again.
const SECOND_TERM_TIMEOUT: Duration = Duration::from_secs(10);

/// How often a person is told what is waited for.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Stops brokers, then controllers. After too long a wait they are asked again, for a broker then waits for no controller
/// and still ends in order; a second signal, or too long a wait for that, kills what is left.
///
/// # Errors
/// When something had to be killed.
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

/// How hard nodes are pressed to end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Escalation {
    FirstTerm,
    SecondTerm,
    Killed,
}

/// Stops the nodes of a role; gives those that had to be killed.
async fn stop(nodes: &mut Supervisor, signals: &mut Interrupt, role: Role) -> Vec<String> {
    let running = nodes.running_with_role(role).join(", ");
    eprint(&format!("stopping {}s: {running}", role.as_str()));
    nodes.signal(role, Signal::TERM);
    let no_quorum = nodes.no_quorum_reason().filter(|_| role == Role::Broker);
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
