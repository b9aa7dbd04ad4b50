//! `millrace roll run`: waits until the cluster is whole, takes the leases of the next step, restarts its nodes, and
//! repeats. Each step is planned on the current metadata.

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::restart_lease::{LeaseOutcome, RestartLeases};
use cli_client::retry::Retry;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print, print_json};
use host::{Clock as _, OsClock};
use metadata::restart::ClusterNode;
use serde_json::json;

use super::args::RunArgs;
use super::plan::{self, Planner};
use super::preferred::restore_preferred_leaders;
use super::progress::{Progress, Stage};
use super::view::{ClusterView, Obstacle};
use crate::node_control::{FaultKind, NodeControl};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(500);
/// A node that seems down for less than this may only be reconnecting after a controller failover.
const FAILURE_GRACE: Duration = Duration::from_secs(5);

struct RollRunner<'a> {
    args: &'a RunArgs,
    progress: Progress,
    control: NodeControl,
    leases: RestartLeases,
}

/// Runs or continues a rolling restart.
///
/// # Errors
/// The cluster degrades, a step times out, or a node cannot be stopped or started.
pub async fn run(args: &RunArgs, style: Style) -> Result<(), CliError> {
    let clock = OsClock::new();
    let started_at = clock.now();
    let mut roll = RollRunner::open(args).await?;
    if let Err(error) = roll.run_steps().await {
        // A lease that cannot be released expires.
        let _ = roll.leases.release(roll.progress.nodes_in(Stage::Pending)).await;
        return Err(CliError::Failed(format!(
            "the roll has stopped: {error}\n{}run the same command to continue, or delete {} to start over",
            roll.control.unrestored_report(),
            args.state.display()
        )));
    }
    let elected = restore_preferred_leaders(&roll.leases.controllers).await?;
    Progress::delete(&args.state)?;
    let restarted: Vec<String> = roll
        .progress
        .nodes_in(Stage::Done)
        .iter()
        .map(ToString::to_string)
        .collect();
    let seconds = clock.now().since(started_at).as_secs_f64();
    match style {
        Style::Json => print_json(
            &json!({ "restarted": restarted, "preferred_leaders_elected": elected, "seconds": seconds }),
        ),
        Style::Text => print(&format!(
            "restarted {} and elected {} in {seconds:.1} s",
            pluralize(restarted.len(), "node"),
            pluralize(elected, "preferred leader")
        )),
    }
    Ok(())
}

impl<'a> RollRunner<'a> {
    async fn open(args: &'a RunArgs) -> Result<Self, CliError> {
        let brokers = args.nodes.conn_config(&args.plan.at.bootstrap)?;
        // An interrupted roll may have left the only controller stopped, so no controller needs to respond here.
        let controllers = args.plan.at.query(&brokers).await?.conn_config;
        let mut progress = match Progress::load(&args.state)? {
            Some(progress) => resume(args, &controllers, progress).await?,
            None => begin(args, &brokers).await?,
        };
        let control = NodeControl::new(
            &args.nodes,
            &progress.cluster_id,
            progress.hosts(),
            Duration::ZERO,
        )?;
        // A file that cannot be written must fail the command before it takes a lease.
        progress.advance(&[], Stage::Pending, &args.state)?;
        let leases = RestartLeases {
            controllers,
            tool: Some(progress.tool.clone()),
            isr_margin: args.plan.isr_margin,
        };
        Ok(Self {
            args,
            progress,
            control,
            leases,
        })
    }

    async fn run_steps(&mut self) -> Result<(), CliError> {
        let mut interrupt = Interrupt::new()?;
        self.finish_interrupted_step().await?;
        loop {
            // A signal takes effect only here, so that it leaves no node stopped.
            let step = tokio::select! {
                biased;
                () = interrupt.recv() => return Err(CliError::Failed("interrupted by a signal".to_owned())),
                step = self.next_step() => step?,
            };
            if step.is_empty() {
                return Ok(());
            }
            self.progress.advance(&step, Stage::Stopping, &self.args.state)?;
            let stopped = self.control.inject(FaultKind::Term, &step).await;
            stopped.and(self.control.restore(|_| true).await)?;
            self.progress.advance(&step, Stage::Started, &self.args.state)?;
        }
    }

    /// Restarts the nodes that an earlier run may have left stopped. One that is still running takes its own lease.
    async fn finish_interrupted_step(&mut self) -> Result<(), CliError> {
        let step = self.progress.nodes_in(Stage::Stopping);
        if let Err(error) = self.control.inject(FaultKind::Term, &step).await {
            eprint(&format!(
                "warning: {error}; the node has probably stopped already"
            ));
        }
        self.control.restore(|_| true).await?;
        self.progress.advance(&step, Stage::Started, &self.args.state)
    }

    /// Waits until the last step is complete, and returns the nodes that hold a lease for the next one. Returns no node
    /// once all are restarted.
    async fn next_step(&mut self) -> Result<Vec<ClusterNode>, CliError> {
        let clock = OsClock::new();
        let mut retry = Retry::every(POLL_INTERVAL)
            .with_max_backoff(POLL_INTERVAL_MAX)
            .with_timeout(self.args.timeout)
            .with_progress();
        let mut no_failure_at = clock.now();
        loop {
            let obstacle = match self.try_next_step().await? {
                Ok(step) => return Ok(step),
                Err(obstacle) => obstacle,
            };
            if !obstacle.is_failure {
                no_failure_at = clock.now();
            }
            if FAILURE_GRACE < clock.now().since(no_failure_at) {
                return Err(CliError::Failed(format!(
                    "the cluster is degraded: {}; run `millrace explain`",
                    obstacle.text
                )));
            }
            if retry.is_exhausted() {
                return Err(CliError::Failed(format!(
                    "--timeout has passed, and {}",
                    obstacle.text
                )));
            }
            retry.backoff_with_reason(async || obstacle.text).await;
        }
    }

    async fn try_next_step(&mut self) -> Result<Result<Vec<ClusterNode>, Obstacle>, CliError> {
        let wait = |text| {
            Ok(Err(Obstacle {
                node: None,
                is_failure: false,
                text,
            }))
        };
        let mut view = match ClusterView::fetch(&self.leases.controllers).await {
            Ok(view) => view,
            Err(error) => return wait(error.to_string()),
        };
        check_cluster(self.args, &self.progress, &view)?;
        self.leases
            .controllers
            .brokers
            .clone_from(&view.controller_addresses);
        let started = self.progress.nodes_in(Stage::Started);
        let mut pending = self.progress.nodes_in(Stage::Pending);
        pending.retain(|node| view.hosts.contains_key(node));
        // An earlier run may have died between taking a lease and recording it.
        view.image
            .restarts
            .leases
            .retain(|node, lease| !(pending.contains(node) && lease.tool == self.leases.tool));
        let is_own = |obstacle: &Obstacle| obstacle.node.is_some_and(|node| started.contains(&node));
        let relevant = view
            .obstacles()
            .into_iter()
            .filter(|obstacle| is_own(obstacle) || !pending.is_empty());
        let obstacles = relevant.map(|obstacle| Obstacle {
            is_failure: obstacle.is_failure && !is_own(&obstacle),
            ..obstacle
        });
        if let Some(obstacle) = obstacles.min_by_key(|obstacle| !obstacle.is_failure) {
            return Ok(Err(obstacle));
        }
        self.progress.advance(&started, Stage::Done, &self.args.state)?;
        let planner = Planner::new(&view, &self.args.plan);
        let mut step = Vec::new();
        for node in planner.steps(&pending).into_iter().next().unwrap_or_default() {
            let denial = match self.leases.try_acquire(node).await? {
                LeaseOutcome::Granted => None,
                LeaseOutcome::Denied(reason) => Some(reason),
                LeaseOutcome::Unsupported => node.broker().and_then(|id| planner.objection(id, &[])),
            };
            match denial {
                None => step.push(node),
                Some(reason) if step.is_empty() => {
                    return wait(format!("{node} cannot restart yet: {reason}"));
                }
                Some(_) => {}
            }
        }
        if !step.is_empty() {
            let done = self.progress.nodes_in(Stage::Done).len();
            eprint(&format!(
                "{done} of {} nodes done; restarting {}",
                done + pending.len(),
                planner.describe(&step)
            ));
        }
        Ok(Ok(step))
    }
}

async fn begin(args: &RunArgs, brokers: &ConnectionConfig) -> Result<Progress, CliError> {
    let view = ClusterView::fetch(&args.plan.at.quorum_with(brokers).await?.addresses()).await?;
    let progress = Progress::new(&view, |node| args.plan.selects(node));
    for warning in plan::warnings(&view, &progress.nodes_in(Stage::Pending)) {
        eprint(&format!("warning: {warning}"));
    }
    Ok(progress)
}

async fn resume(
    args: &RunArgs,
    controllers: &ConnectionConfig,
    progress: Progress,
) -> Result<Progress, CliError> {
    if let Ok(view) = ClusterView::fetch(controllers).await {
        check_cluster(args, &progress, &view)?;
    }
    if let Some(node) = progress
        .nodes_in(Stage::Pending)
        .into_iter()
        .find(|node| !args.plan.selects(*node))
    {
        return Err(CliError::Usage(vec![format!(
            "the unfinished roll in {} includes {node}; omit --only, or delete the file",
            args.state.display()
        )]));
    }
    eprint(&format!(
        "continuing {} from {}",
        progress.tool,
        args.state.display()
    ));
    Ok(progress)
}

fn check_cluster(args: &RunArgs, progress: &Progress, view: &ClusterView) -> Result<(), CliError> {
    if progress.cluster_id == view.cluster_id {
        return Ok(());
    }
    Err(CliError::Usage(vec![format!(
        "--state {}: this roll belongs to cluster {}, not to {}; name another file",
        args.state.display(),
        progress.cluster_id,
        view.cluster_id
    )]))
}
