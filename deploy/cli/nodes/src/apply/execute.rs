//! Executes a plan, in an order in which any prefix leaves a state that the next run sees and continues.
//!
//! ```text
//! package, files ─► reloads ─► start what is down ─► drain and stop removed brokers ─► roll ─► start new brokers
//! ```
//! A removed broker needs its principal until it has stopped, and a new one may need a roll that adds its own.

use std::collections::BTreeSet;

use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::list::join;
use config::Role;
use host::{Disk as _, OsDisk};
use metadata::restart::ClusterNode;

use super::cluster::Cluster;
use super::machines::{MachinePlan, for_each};
use super::node_list::{CATCHING_UP, INSTALLED};
use super::plan::{Action, Data, NodePlan};
use super::stage::Stage;
use crate::init::dir::ClusterDir;
use crate::init::topology::Node;

const ADD_FIRST: &str = "new brokers start after this drain; if it needs them, list the removed machine again with `cluster init`, apply \
                         that, and remove it afterwards";

/// A node's plan, and the way to its machine.
type Target<'a> = (&'a Stage, &'a NodePlan<'a>);

/// Makes the machines match. `removed` has the brokers that have yet to be stopped.
pub async fn execute(
    dir: &mut ClusterDir,
    cluster: &Cluster<'_>,
    machines: &[MachinePlan<'_>],
    removed: &[Node<'_>],
) -> Result<(), CliError> {
    let mut all: Vec<Target<'_>> = Vec::new();
    for machine in machines {
        all.extend(machine.nodes.iter().map(|plan| (machine.stage, plan)));
    }
    record_installed(dir, &select(&all, |plan| plan.data == Data::Present))?;
    for_each(machines, copy).await?;
    let reload = async |(stage, plan): Target<'_>| stage.run("reload", &[plan.node.role.name()]).await;
    for_each(select(&all, |plan| plan.action == Action::Reload), reload).await?;

    let starting = select(&all, |plan| {
        matches!(plan.action, Action::Start | Action::Restart)
    });
    CATCHING_UP.update(dir, |listed| listed.extend(names(&starting)))?;
    let mut to_restart = nodes(&select(&all, |plan| plan.action == Action::Restart));
    let is_new_broker = |plan: &NodePlan<'_>| plan.node.role == Role::Broker && plan.data == Data::New;
    let has_old_broker = all
        .iter()
        .any(|(_, plan)| plan.node.role == Role::Broker && !is_new_broker(plan));
    let starts_last = |plan: &NodePlan<'_>| is_new_broker(plan) && has_old_broker && !to_restart.is_empty();
    let first = select(&all, |plan| plan.action == Action::Start && !starts_last(plan));
    let last = select(&all, starts_last);
    start(dir, &first).await?;
    // A roll would wait for them. They start one at a time, in case it is only this command that cannot reach them.
    let absent = cluster.absent(&to_restart).await?;
    for node in &absent {
        start(dir, &select(&all, |plan| plan.node.cluster_node() == *node)).await?;
        cluster.wait_for(&[*node].into(), &BTreeSet::new()).await?;
        to_restart.remove(node);
    }
    cluster.wait_for(&absent, &nodes(&first)).await?;

    match retire(dir, cluster, machines, removed).await {
        Err(error) if !last.is_empty() => return Err(CliError::Failed(format!("{error}\n{ADD_FIRST}"))),
        retired => retired?,
    }
    let to_roll = select(&all, |plan| to_restart.contains(&plan.node.cluster_node()));
    for_each(to_roll, accept_empty_disk).await?;
    if let Some(machine) = machines.first() {
        cluster
            .roll(to_restart, machine.stage.step_command("start_or_revert"))
            .await?;
    }
    start(dir, &last).await?;
    finish(dir, cluster, &all).await
}

/// Waits for the nodes that this run or an interrupted one has started.
async fn finish(dir: &mut ClusterDir, cluster: &Cluster<'_>, all: &[Target<'_>]) -> Result<(), CliError> {
    let listed = CATCHING_UP.load(dir)?;
    let started = select(all, |plan| listed.contains(&plan.node.subject().to_string()));
    cluster.wait_for(&nodes(all), &nodes(&started)).await?;
    CATCHING_UP.update(dir, |listed| *listed = &*listed - &names(&started))?;
    // `cluster check` and the alerts expect a backup, of which an empty controller knows nothing.
    match select(&started, |plan| plan.node.role == Role::Controller).first() {
        Some((stage, _)) => stage.run("back_up", &[]).await,
        None => Ok(()),
    }
}

fn select<'a>(targets: &[Target<'a>], is_selected: impl Fn(&NodePlan<'_>) -> bool) -> Vec<Target<'a>> {
    targets
        .iter()
        .copied()
        .filter(|(_, plan)| is_selected(plan))
        .collect()
}

fn nodes(targets: &[Target<'_>]) -> BTreeSet<ClusterNode> {
    targets.iter().map(|(_, plan)| plan.node.cluster_node()).collect()
}

fn names(targets: &[Target<'_>]) -> BTreeSet<String> {
    targets
        .iter()
        .map(|(_, plan)| plan.node.subject().to_string())
        .collect()
}

fn record_installed(dir: &mut ClusterDir, targets: &[Target<'_>]) -> Result<(), CliError> {
    INSTALLED.update(dir, |listed| listed.extend(names(targets)))
}

async fn copy(machine: &MachinePlan<'_>) -> Result<(), CliError> {
    if machine.package.is_some() {
        eprint(&format!("installing the package on {}", machine.host));
        machine.stage.run("install_package", &[]).await?;
    }
    if !machine.files.is_empty() {
        let files = Vec::from_iter(machine.files.iter().map(String::as_str));
        machine.stage.run("install_files", &files).await?;
    }
    // A node that is down may still have the package's file, with which a boot would bootstrap another cluster.
    for plan in machine
        .nodes
        .iter()
        .filter(|plan| !plan.is_enabled && plan.action != Action::Start)
    {
        machine.stage.run("enable", &[plan.node.role.name()]).await?;
    }
    Ok(())
}

async fn accept_empty_disk((stage, plan): Target<'_>) -> Result<(), CliError> {
    if plan.data == Data::Present {
        return Ok(());
    }
    stage.run("accept_empty_disk", &[plan.node.role.name()]).await
}

/// Starts the controllers, and then the brokers.
async fn start(dir: &mut ClusterDir, targets: &[Target<'_>]) -> Result<(), CliError> {
    for role in [Role::Controller, Role::Broker] {
        let of_role = select(targets, |plan| plan.node.role == role);
        if !of_role.is_empty() {
            eprint(&format!("starting {}", join(nodes(&of_role), ", ")));
        }
        let start_node = async |(stage, plan): Target<'_>| {
            accept_empty_disk((stage, plan)).await?;
            stage.run("start", &[role.name()]).await?;
            stage.run("enable", &[role.name()]).await
        };
        for_each(of_role.clone(), start_node).await?;
        record_installed(dir, &of_role)?;
    }
    Ok(())
}

async fn retire(
    dir: &mut ClusterDir,
    cluster: &Cluster<'_>,
    machines: &[MachinePlan<'_>],
    removed: &[Node<'_>],
) -> Result<(), CliError> {
    if removed.is_empty() {
        return Ok(());
    }
    let ids = Vec::from_iter(removed.iter().map(|node| node.id.0));
    eprint(&format!(
        "draining {}",
        join(removed.iter().map(Node::cluster_node), ", ")
    ));
    cluster.drain(&ids).await?;
    for node in removed {
        if let Some(machine) = machines.iter().find(|machine| machine.host == node.host()) {
            machine
                .stage
                .run("retire", &[cluster.id, &node.id.to_string()])
                .await?;
        }
    }
    // A broker registers again if systemd has restarted it in between.
    cluster.drain(&ids).await?;
    for node in removed {
        INSTALLED.update(dir, |installed| {
            installed.retain(|name| *name != node.subject().to_string())
        })?;
        let folder = dir.removed(&node.host());
        OsDisk
            .remove_dir_all(&folder)
            .map_err(|error| CliError::at_path(&folder, &error))?;
    }
    Ok(())
}
