//! `millrace roll`: rolling restarts that keep every partition writable.
//!
//! `view` reads the cluster, `plan` orders the restarts, and `runner` executes them and records them in `progress`, and
//! `verify` checks each. The active controller decides on each restart lease, so a plan that has become stale cannot cause an outage.

pub(crate) mod args;
pub mod maintenance;
pub(crate) mod obstacles;
mod plan;
mod preferred;
mod progress;
mod resume;
pub(crate) mod runner;
mod verify;
pub(crate) mod view;

use std::collections::BTreeSet;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::ControllerArgs;
use cli_client::restart_lease::RestartLeases;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_dry_run, print_json, print_lines};
use metadata::restart::ClusterNode;
use serde_json::json;

pub use self::args::RollCommand;
use self::args::{CheckArgs, PlanArgs, ReleaseArgs, RunArgs};
use self::obstacles::Tolerated;
use self::plan::Planner;
use self::progress::{Progress, Stage};
use self::view::ClusterView;
use crate::node_control::NodeControl;

/// Runs a `roll` subcommand.
///
/// # Errors
/// No controller is active, something blocks a restart, or the roll fails.
pub fn run(command: &RollCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &RollCommand, style: Style) -> Result<(), CliError> {
    match command {
        RollCommand::Plan(args) => {
            let view = fetch_with_reports(&args.at, &args.at.bootstrap.conn_config()?).await?;
            show_plan(args, &view, &[], style)
        }
        RollCommand::Run(args) if args.dry_run => dry_run(args, style).await,
        RollCommand::Run(args) => runner::run(args, style).await,
        RollCommand::Check(args) => check(args, style).await,
        RollCommand::Release(args) => release(args, style).await,
    }
}

async fn dry_run(args: &RunArgs, style: Style) -> Result<(), CliError> {
    let at = &args.plan.at;
    let view = fetch_with_reports(at, &args.nodes.conn_config(&at.bootstrap)?).await?;
    let progress = match Progress::load(&args.state)? {
        Some(stored) => resume::check(args, &stored, Some(&view)).map(|()| stored)?,
        None => resume::begin(args, &view)?,
    };
    let mut hosts = progress.hosts();
    hosts.retain(|node, _| !args.plan.without.names(*node));
    NodeControl::new(&args.nodes, &progress.cluster_id, hosts, Duration::ZERO)?;
    show_plan(&args.plan, &view, &progress.nodes_in(Stage::Done), style)
}

fn show_plan(
    args: &PlanArgs,
    view: &ClusterView,
    done: &[ClusterNode],
    style: Style,
) -> Result<(), CliError> {
    let without = args.without.nodes(view)?;
    let mut nodes: Vec<ClusterNode> = view.hosts.keys().copied().collect();
    nodes.retain(|node| args.selects(*node) && !without.contains(node) && !done.contains(node));
    let planner = Planner::new(view, args);
    let steps = planner.steps(&nodes);
    let warnings = plan::warnings(view, &nodes);
    let mut blocked = obstacle_texts(view, without);
    blocked.extend(denials(view, &nodes, args.isr_margin));
    if style == Style::Json {
        let to_json = |step: &Vec<ClusterNode>| {
            step.iter()
                .map(|node| node.role_and_id())
                .map(|(role, id)| json!({ "role": role, "id": id }))
                .collect()
        };
        let steps: Vec<Vec<_>> = steps.iter().map(to_json).collect();
        let never_safe: Vec<_> = plan::never_safe(&view.image, &nodes)
            .iter()
            .map(|id| json!({ "topic": view.image.topics[&id.topic].name, "partition": id.index.0 }))
            .collect();
        print_json(
            &json!({ "steps": steps, "blocked": blocked, "never_safe": never_safe, "warnings": warnings }),
        );
    } else {
        if steps.is_empty() {
            print("no node is selected");
        }
        (1..)
            .zip(&steps)
            .for_each(|(number, step)| print(&format!("{number}. {}", planner.describe(step))));
        warnings
            .iter()
            .for_each(|line| print(&format!("warning: {line}")));
        blocked.iter().for_each(|line| print(&format!("blocked: {line}")));
    }
    blocked.is_empty().then_some(()).ok_or(CliError::Negative)
}

async fn check(args: &CheckArgs, style: Style) -> Result<(), CliError> {
    let view = fetch_with_reports(&args.at, &args.at.bootstrap.conn_config()?).await?;
    let (blocked, success) = match args.id {
        Some(id) => {
            let node = view.node(id)?;
            (denials(&view, &[node], 0), format!("{node} may restart"))
        }
        None => {
            let without = args.without.nodes(&view)?;
            let mut nodes: Vec<ClusterNode> = view.hosts.keys().copied().collect();
            nodes.retain(|node| !without.contains(node));
            let others = if without.is_empty() { "" } else { " other" };
            let mut blocked = obstacle_texts(&view, without);
            if blocked.is_empty() {
                blocked = denials(&view, &nodes, 0);
            }
            (blocked, format!("every{others} node is up and in sync"))
        }
    };
    match style {
        Style::Json => print_json(&json!({ "blocked": blocked })),
        Style::Text if blocked.is_empty() => print(&success),
        Style::Text => print_lines(&blocked),
    }
    blocked.is_empty().then_some(()).ok_or(CliError::Negative)
}

async fn fetch_with_reports(
    at: &ControllerArgs,
    brokers: &ConnectionConfig,
) -> Result<ClusterView, CliError> {
    let mut view = ClusterView::fetch(&at.quorum_with(brokers).await?.addresses()).await?;
    view.add_broker_reports(at.names_brokers(brokers).then_some(brokers))
        .await;
    Ok(view)
}

fn obstacle_texts(view: &ClusterView, nodes: BTreeSet<ClusterNode>) -> Vec<String> {
    let tolerated = Tolerated {
        nodes,
        ..Tolerated::default()
    };
    let found = obstacles::find(view, &tolerated).into_iter();
    found.map(|obstacle| obstacle.text).collect()
}

/// Returns one line for each of these nodes that would not get its restart lease.
fn denials(view: &ClusterView, nodes: &[ClusterNode], margin: u32) -> Vec<String> {
    let denial = |node: &ClusterNode| {
        Some(format!(
            "{node} cannot restart: {}",
            view.objection(*node, margin)?
        ))
    };
    nodes.iter().filter_map(denial).collect()
}

async fn release(args: &ReleaseArgs, style: Style) -> Result<(), CliError> {
    let id = args.id;
    let controllers = args.at.quorum().await?.addresses();
    let leases = ClusterView::fetch(&controllers).await?.image.restarts.leases;
    let Some((node, lease)) = leases.into_iter().find(|(node, _)| node.role_and_id().1 == id) else {
        return Err(CliError::Failed(format!(
            "node {id} holds no restart lease; `millrace status` lists the holders"
        )));
    };
    if args.dry_run {
        print_dry_run(
            &format!("release the lease that {node} holds for {}", lease.purpose()),
            style,
        );
        return Ok(());
    }
    RestartLeases {
        controllers,
        tool: lease.tool.clone(),
        isr_margin: 0,
    }
    .release([node])
    .await?;
    match style {
        Style::Json => print_json(&json!({ "released": node.to_string(), "purpose": lease.purpose() })),
        Style::Text => print(&format!(
            "released the lease that {node} held for {}",
            lease.purpose()
        )),
    }
    Ok(())
}
