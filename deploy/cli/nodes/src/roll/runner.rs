//! `millrace roll run`: waits until the last step is verified and the cluster is whole, takes the leases of the next step,
//! restarts its nodes, and repeats. Each step is planned on the current metadata.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::controllers::query_statuses;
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
use super::obstacles::{self, Obstacle, Tolerated};
use super::plan::Planner;
use super::preferred::restore_preferred_leaders;
use super::progress::{Progress, Stage};
use super::view::ClusterView;
use super::{resume, verify};
use crate::node_control::{FaultKind, NodeControl, controller_node};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(500);

struct RollRunner<'a> {
    args: &'a RunArgs,
    progress: Progress,
    control: NodeControl,
    leases: RestartLeases,
    /// `None` if only controllers are named.
    brokers: Option<ConnectionConfig>,
    /// The nodes that this command has stopped.
    stopped: BTreeSet<ClusterNode>,
    /// The started nodes that still run their old process, and so would never release their leases.
    unreplaced: Vec<ClusterNode>,
    /// True until the work of an earlier run has been compared with the cluster.
    is_resuming: bool,
}

/// The nodes of the next step, or the reason to wait.
type NextStep = Result<Vec<ClusterNode>, Obstacle>;

/// Runs or continues a rolling restart.
///
/// # Errors
/// The cluster degrades, a step times out or has no effect, or a node cannot be stopped or started.
pub async fn run(args: &RunArgs, style: Style) -> Result<(), CliError> {
    let clock = OsClock::new();
    let started_at = clock.now();
    let mut roll = RollRunner::open(args).await?;
    if let Err(error) = roll.run_steps().await {
        return Err(roll.abandon(&error).await);
    }
    let elected = roll.finish().await?;
    let names = |nodes: &[ClusterNode]| -> Vec<String> { nodes.iter().map(ToString::to_string).collect() };
    let restarted = roll.progress.nodes_in(Stage::Done);
    let mut earlier = restarted.clone();
    earlier.retain(|node| !roll.stopped.contains(node));
    let skipped =
        [Stage::Pending, Stage::Stopping, Stage::Started].map(|stage| roll.progress.nodes_in(stage));
    let skipped = names(&skipped.concat());
    let seconds = clock.now().since(started_at).as_secs_f64();
    if style == Style::Json {
        print_json(&json!({
            "restarted": names(&restarted), "restarted_by_earlier_run": names(&earlier), "not_restarted": skipped,
            "preferred_leaders_elected": elected, "seconds": seconds,
        }));
        return Ok(());
    }
    print(&format!(
        "restarted {} and elected {} in {seconds:.1} s",
        pluralize(restarted.len(), "node"),
        pluralize(elected, "preferred leader")
    ));
    if !earlier.is_empty() {
        print(&format!(
            "an earlier run restarted {}",
            names(&earlier).join(", ")
        ));
    }
    if !skipped.is_empty() {
        print(&format!("not restarted: {}", skipped.join(", ")));
    }
    Ok(())
}

/// Runs a new roll in place of any unfinished one, for a caller that has started every node and knows which need a restart.
///
/// # Errors
/// As for [`run`].
pub async fn run_from_start(args: &RunArgs) -> Result<(), CliError> {
    if let Some(earlier) = Progress::load(&args.state)? {
        let at = &args.plan.at;
        let leases = RestartLeases {
            controllers: at
                .query(&args.nodes.conn_config(&at.bootstrap)?)
                .await?
                .conn_config,
            tool: Some(earlier.tool.clone()),
            isr_margin: 0,
        };
        let unfinished = [Stage::Pending, Stage::Stopping].map(|stage| earlier.nodes_in(stage));
        // A lease that cannot be released expires.
        let _ = leases.release(unfinished.concat()).await;
        Progress::delete(&args.state)?;
    }
    let mut roll = RollRunner::open(args).await?;
    if let Err(error) = roll.run_steps().await {
        roll.release_idle_leases().await;
        return Err(error);
    }
    roll.finish().await.map(drop)
}

impl<'a> RollRunner<'a> {
    async fn open(args: &'a RunArgs) -> Result<Self, CliError> {
        let at = &args.plan.at;
        let bootstrap = args.nodes.conn_config(&at.bootstrap)?;
        let brokers = at.names_brokers(&bootstrap).then(|| bootstrap.clone());
        // An interrupted roll may have left the only controller stopped, so no controller needs to respond here.
        let controllers = at.query(&bootstrap).await?.conn_config;
        let stored = Progress::load(&args.state)?;
        let is_resuming = stored.is_some();
        let mut progress = if let Some(mut progress) = stored {
            let view = ClusterView::fetch(&controllers).await.ok();
            resume::check(args, &progress, view.as_ref())?;
            if let Some(view) = &view {
                progress.add_nodes(view, |node| args.plan.selects(node));
                // A process that exited after its start needs another one.
                let mut exited = progress.nodes_in(Stage::Started);
                exited.retain(|node| view.down.contains(node));
                progress.advance(&exited, Stage::Stopping, &args.state)?;
            }
            eprint(&format!(
                "continuing {} from {}",
                progress.tool,
                args.state.display()
            ));
            progress
        } else {
            let mut view = ClusterView::fetch(&at.quorum_with(&bootstrap).await?.addresses()).await?;
            view.add_broker_reports(brokers.as_ref()).await;
            resume::begin(args, &view)?
        };
        let mut hosts = progress.hosts();
        hosts.retain(|node, _| !args.plan.without.names(*node));
        let control = NodeControl::new(&args.nodes, &progress.cluster_id, hosts, Duration::ZERO)?;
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
            brokers,
            stopped: BTreeSet::new(),
            unreplaced: Vec::new(),
            is_resuming,
        })
    }

    /// Ends a roll whose nodes are all restarted, and returns the number of preferred leaders that it has elected.
    async fn finish(&self) -> Result<usize, CliError> {
        let elected = restore_preferred_leaders(&self.leases.controllers).await?;
        Progress::delete(&self.args.state)?;
        Ok(elected)
    }

    /// Releases the leases that no restart will end.
    async fn release_idle_leases(&self) {
        let idle = [self.progress.nodes_in(Stage::Pending), self.unreplaced.clone()].concat();
        // A lease that cannot be released expires.
        let _ = self.leases.release(idle).await;
    }

    /// Gives up the roll, and returns the command's error.
    async fn abandon(&mut self, error: &CliError) -> CliError {
        self.release_idle_leases().await;
        let path = &self.args.state;
        let next = if !self.progress.has_begun() && Progress::delete(path).is_ok() {
            "no node was restarted".to_owned()
        } else {
            format!(
                "run the same command to continue, or delete {} to start over",
                path.display()
            )
        };
        CliError::Failed(format!(
            "the roll has stopped: {error}\n{}{next}",
            self.control.unrestored_report()
        ))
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
            let stopped = self.stop(&step).await;
            stopped.and(self.control.restore(|_| true).await)?;
            self.progress.advance(&step, Stage::Started, &self.args.state)?;
        }
    }

    /// Restarts the nodes that an earlier run may have left stopped. One that is still running takes its own lease.
    async fn finish_interrupted_step(&mut self) -> Result<(), CliError> {
        let step = self.nodes_in(Stage::Stopping);
        if let Err(error) = self.stop(&step).await {
            eprint(&format!(
                "warning: {error}; the node has probably stopped already"
            ));
        }
        self.control.restore(|_| true).await?;
        self.progress.advance(&step, Stage::Started, &self.args.state)
    }

    async fn stop(&mut self, step: &[ClusterNode]) -> Result<(), CliError> {
        self.stopped.extend(step);
        let result = self.control.inject(FaultKind::Term, step).await;
        // Only its absence shows that a controller without an incarnation has stopped.
        for node in step {
            if self.progress.previous(*node) == Some("") {
                let responses = query_statuses(&self.leases.controllers).await;
                let mut statuses = responses.iter().flat_map(|(_, response)| response);
                if !statuses.any(|status| controller_node(status.id) == *node) {
                    self.progress.set_previous(*node, verify::STOPPED);
                }
            }
        }
        result
    }

    /// Returns the nodes in a stage, except those that the roll disregards.
    fn nodes_in(&self, stage: Stage) -> Vec<ClusterNode> {
        let mut nodes = self.progress.nodes_in(stage);
        nodes.retain(|node| !self.args.plan.without.names(*node));
        nodes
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
            match obstacle.fails_after {
                None => no_failure_at = clock.now(),
                Some(grace) if grace < clock.now().since(no_failure_at) => {
                    return Err(self.failure(&obstacle));
                }
                Some(_) => {}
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

    fn failure(&self, obstacle: &Obstacle) -> CliError {
        let text = &obstacle.text;
        CliError::Failed(match obstacle.node {
            Some(node) if self.nodes_in(Stage::Started).contains(&node) => text.clone(),
            Some(node) => format!(
                "the cluster is degraded: {text}; run `millrace explain`, or add --without {} to roll the other nodes",
                node.role_and_id().1
            ),
            None => format!("the cluster is degraded: {text}; run `millrace explain`"),
        })
    }

    async fn try_next_step(&mut self) -> Result<NextStep, CliError> {
        let mut view = match ClusterView::fetch(&self.leases.controllers).await {
            Ok(view) => view,
            Err(error) => return Ok(wait(error.to_string())),
        };
        resume::check_cluster(self.args, &self.progress, &view)?;
        self.leases
            .controllers
            .brokers
            .clone_from(&view.controller_addresses);
        view.add_broker_reports(self.brokers.as_ref()).await;
        if std::mem::take(&mut self.is_resuming) {
            let again = verify::needing_another_restart(&view, &self.progress, self.args.release.as_deref());
            self.progress.advance(&again, Stage::Pending, &self.args.state)?;
        }
        let mut pending = self.nodes_in(Stage::Pending);
        pending.retain(|node| view.hosts.contains_key(node));
        // An earlier run may have died between taking a lease and recording it.
        view.image
            .restarts
            .leases
            .retain(|node, lease| !(pending.contains(node) && lease.tool == self.leases.tool));
        let started = self.nodes_in(Stage::Started);
        let (own, others) = self.find_obstacles(&view, &started)?;
        if own.is_empty() {
            self.progress.advance(&started, Stage::Done, &self.args.state)?;
            if pending.is_empty() {
                return Ok(Ok(Vec::new()));
            }
            // The restart of a running broker that is not ready makes nothing worse, and may be what repairs it.
            let is_repairable = |node: &ClusterNode| {
                pending.contains(node)
                    && !view.down.contains(node)
                    && !view.image.restarts.leases.contains_key(node)
            };
            let repairable: Option<Vec<_>> = others
                .iter()
                .map(|obstacle| obstacle.node.filter(is_repairable))
                .collect();
            match repairable {
                Some(nodes) if nodes.is_empty() => return self.acquire_step(&view, &pending).await,
                Some(nodes) => return self.acquire_step(&view, &nodes).await,
                None => {}
            }
        }
        // Other nodes cannot keep the last step from completing.
        let others = if pending.is_empty() { Vec::new() } else { others };
        let all = own.into_iter().chain(others);
        let first = all.min_by_key(|obstacle| obstacle.fails_after.unwrap_or(Duration::MAX));
        Ok(Err(first.expect("a step waits only for an obstacle")))
    }

    /// Returns the obstacles of the started nodes, and all others.
    fn find_obstacles(
        &mut self,
        view: &ClusterView,
        started: &[ClusterNode],
    ) -> Result<(Vec<Obstacle>, Vec<Obstacle>), CliError> {
        let tolerated = Tolerated {
            nodes: self.args.plan.without.nodes(view)?,
            partitions: self.progress.unavailable.clone(),
            offline_replicas: true,
        };
        let (mut own, others): (Vec<_>, Vec<_>) = obstacles::find(view, &tolerated)
            .into_iter()
            .partition(|obstacle| obstacle.node.is_some_and(|node| started.contains(&node)));
        for obstacle in &mut own {
            obstacle.fails_after = None;
            if obstacle.node.is_some_and(|node| view.down.contains(&node)) {
                obstacle.text += "; if it does not come up, its log has the reason";
            }
        }
        let release = self.args.release.as_deref();
        own.extend(
            started
                .iter()
                .filter_map(|node| verify::check(view, &self.progress, *node, release)),
        );
        self.unreplaced = started.to_vec();
        self.unreplaced
            .retain(|node| verify::runs_old_process(view, &self.progress, *node));
        Ok((own, others))
    }

    /// Takes a node's lease, or returns the reason why it must not restart now.
    async fn try_acquire(&self, view: &ClusterView, node: ClusterNode) -> Result<Option<String>, CliError> {
        if let Some(reason) = node.broker().and_then(|id| view.store_objection(id)) {
            return Ok(Some(reason));
        }
        Ok(match self.leases.try_acquire(node).await? {
            LeaseOutcome::Granted => None,
            LeaseOutcome::Denied(reason) => Some(reason),
            LeaseOutcome::Unsupported => view.objection(node, self.args.plan.isr_margin),
        })
    }

    /// Takes the leases for the first step that restarts these nodes.
    async fn acquire_step(
        &mut self,
        view: &ClusterView,
        nodes: &[ClusterNode],
    ) -> Result<NextStep, CliError> {
        let planner = Planner::new(view, &self.args.plan);
        let mut step = Vec::new();
        for node in planner.steps(nodes).into_iter().next().unwrap_or_default() {
            match self.try_acquire(view, node).await? {
                None => step.push(node),
                Some(reason) if step.is_empty() => {
                    return Ok(wait(format!("{node} cannot restart yet: {reason}")));
                }
                Some(_) => {}
            }
        }
        for node in &step {
            let incarnation = view.incarnations.get(node).map_or("", String::as_str);
            self.progress.set_previous(*node, incarnation);
        }
        let done = self.progress.nodes_in(Stage::Done).len();
        eprint(&format!(
            "{done} of {} nodes done; restarting {}",
            done + self.nodes_in(Stage::Pending).len(),
            planner.describe(&step)
        ));
        Ok(Ok(step))
    }
}

fn wait(text: String) -> NextStep {
    Err(Obstacle {
        node: None,
        fails_after: None,
        text,
    })
}
