//! Changes the number of controllers of an existing cluster. The old and new controllers briefly run together, without
//! brokers, because a quorum can change only while its majority is up.

use cli_client::controller_set::ControllerQuery;
use cli_client::options::config_from_file;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::voters;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::pluralize;
use config::Role;
use grpc::v1::VoterChange;

use super::layout::Layout;
use super::nodes::Supervisor;
use super::plan::ClusterPlan;
use super::stop;

/// Makes exactly the first `voter_count` controllers of the plan the voters. Returns false if interrupted.
///
/// # Errors
/// Fails if a controller exits or rejects the change.
pub async fn resize_quorum(
    voter_count: u8,
    layout: &Layout,
    signals: &mut Interrupt,
) -> Result<bool, CliError> {
    eprint(&format!(
        "changing the quorum to {}",
        pluralize(voter_count, "controller")
    ));
    let mut plan = layout.plan.clone();
    plan.nodes.retain(|node| node.role == Role::Controller);
    let mut nodes = Supervisor::start(&plan, &layout.binaries)?;
    let done = tokio::select! {
        changed = change_voters(&plan, voter_count) => changed.map(|()| true),
        exited = nodes.next_exit() => Err(CliError::Failed(format!(
            "{} exited during the quorum change; fix the error shown in its log and start again:\n{}",
            exited.name,
            exited.last_lines.join("\n")
        ))),
        () = signals.recv() => Ok(false),
    };
    stop::graceful_shutdown(&mut nodes, signals).await?;
    done
}

async fn change_voters(plan: &ClusterPlan, voter_count: u8) -> Result<(), CliError> {
    let addresses = plan.nodes.iter().map(|node| node.address.clone());
    let all = config_from_file(plan.client_properties().as_deref())?.with_brokers(addresses.collect());
    let all = ControllerQuery::new(all);
    for (index, node) in (0..).zip(&plan.nodes) {
        let change = if index < voter_count {
            VoterChange::Add
        } else {
            VoterChange::Remove
        };
        // Add before removing: a controller that the leader has not seen yet would otherwise join after it was found to
        // be a non-voter.
        for change in [VoterChange::Add, change] {
            let send = async || voters::change_via_controllers(&all, change, node.id, false).await;
            voters::retry_change(Retry::every(RETRY_BACKOFF), send).await?;
        }
    }
    Ok(())
}
