//! The steps of `cluster apply` that go through the cluster: waiting for nodes, draining brokers and rolling restarts.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_admin::reassignment::cluster_state::ClusterState;
use cli_admin::reassignment::drain;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::{BootstrapArgs, ControllerArgs};
use cli_client::retry::Retry;
use cli_io::config_files::exists;
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use metadata::restart::ClusterNode;

use super::args::ApplyArgs;
use crate::node_control::NodeControlArgs;
use crate::roll::args::{PlanArgs, RunArgs, WithoutArgs};
use crate::roll::obstacles::{self, Tolerated};
use crate::roll::runner;
use crate::roll::view::ClusterView;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Longer than a node seems down during a controller failover.
const DOWN_GRACE: Duration = Duration::from_secs(10);
/// The state of the roll, in the cluster's directory.
const ROLL_FILE: &str = "roll.json";

/// The running cluster.
pub struct Cluster<'a> {
    pub args: &'a ApplyArgs,
    pub id: &'a str,
    pub connection: ConnectionConfig,
    /// The nodes of the machines that are not contacted.
    pub without: BTreeSet<ClusterNode>,
}

impl Cluster<'_> {
    /// Waits until the nodes in `up` are up, and those in `in_sync` have caught up too.
    pub async fn wait_for(
        &self,
        up: &BTreeSet<ClusterNode>,
        in_sync: &BTreeSet<ClusterNode>,
    ) -> Result<(), CliError> {
        let mut retry = Retry::every(POLL_INTERVAL)
            .with_timeout(self.args.timeout)
            .with_progress();
        loop {
            let obstacle = match self.view().await {
                Ok(view) => first_obstacle(&view, up, in_sync),
                Err(error @ CliError::Usage(_)) => return Err(error),
                Err(error) => Some(error.to_string()),
            };
            let Some(obstacle) = obstacle else {
                return Ok(());
            };
            if retry.is_exhausted() {
                return Err(CliError::Failed(format!(
                    "--timeout has passed, and {obstacle}\n`millrace status` and the nodes' journals show why; run the same command to continue"
                )));
            }
            retry.backoff_with_reason(async || obstacle).await;
        }
    }

    /// Returns those of these nodes that run but take no part in the cluster, as with a wrong address in their file.
    pub async fn absent(&self, nodes: &BTreeSet<ClusterNode>) -> Result<BTreeSet<ClusterNode>, CliError> {
        let mut absent = nodes.clone();
        self.wait_for(&BTreeSet::new(), &BTreeSet::new()).await?;
        let mut retry = Retry::every(POLL_INTERVAL).with_timeout(DOWN_GRACE);
        loop {
            let view = self.view().await?;
            absent.retain(|node| is_down(&view, *node));
            if absent.is_empty() || retry.is_exhausted() {
                return Ok(absent);
            }
            retry.backoff().await;
        }
    }

    /// Moves all replicas off those of these brokers that the cluster still has, and unregisters them.
    pub async fn drain(&self, brokers: &[i32]) -> Result<(), CliError> {
        let state = ClusterState::fetch(&mut Client::connect(&self.connection).await?).await?;
        let mut members = brokers.to_vec();
        members.retain(|id| state.is_member(*id) || state.is_draining(*id));
        if !members.is_empty() {
            drain::run(&self.connection, &members, self.args.pace, &drop).await?;
        }
        Ok(())
    }

    /// Restarts these nodes in a roll, which `start_command` starts on their machines.
    pub async fn roll(&self, nodes: BTreeSet<ClusterNode>, start_command: String) -> Result<(), CliError> {
        let state = self.args.dir.join(ROLL_FILE);
        if nodes.is_empty() && !exists(&state) {
            return Ok(());
        }
        let view = self.view().await?;
        let without = self.without.iter().filter(|node| view.hosts.contains_key(node));
        let args = RunArgs {
            plan: PlanArgs {
                only: None,
                max_batch: None,
                isr_margin: 0,
                without: WithoutArgs {
                    without: vec![CommaList(without.map(|node| node.role_and_id().1).collect())],
                },
                at: self.options(),
                chosen: Some(nodes),
            },
            nodes: NodeControlArgs {
                dir: Some(self.args.dir.clone()),
                hook: None,
                pods: false,
                start_command: Some(start_command),
            },
            release: None,
            state,
            timeout: self.args.timeout,
            dry_run: false,
        };
        runner::run_from_start(&args).await.map_err(|error| {
            CliError::Failed(format!(
                "the roll has stopped: {error}\ncorrect the cause, and run the same command again, which also starts any node that is down"
            ))
        })
    }

    async fn view(&self) -> Result<ClusterView, CliError> {
        let quorum = self.options().quorum_with(&self.connection).await?;
        let view = ClusterView::fetch(&quorum.addresses()).await?;
        if view.cluster_id != self.id {
            return Err(CliError::usage(format!(
                "the directory is for cluster {}, but cluster {} responds; check --bootstrap and --command-config, and their variables",
                self.id, view.cluster_id
            )));
        }
        Ok(view)
    }

    fn options(&self) -> ControllerArgs {
        let given = &self.args.bootstrap;
        ControllerArgs {
            bootstrap: BootstrapArgs {
                bootstrap: given.bootstrap.clone(),
                command_config: given.command_config.clone(),
            },
            controllers: Vec::new(),
        }
    }
}

fn is_down(view: &ClusterView, node: ClusterNode) -> bool {
    view.down.contains(&node) || !view.hosts.contains_key(&node)
}

fn first_obstacle(
    view: &ClusterView,
    up: &BTreeSet<ClusterNode>,
    in_sync: &BTreeSet<ClusterNode>,
) -> Option<String> {
    if let Some(node) = up.union(in_sync).find(|node| is_down(view, **node)) {
        return Some(format!("{node} has not joined the cluster"));
    }
    let tolerated = Tolerated {
        offline_replicas: true,
        ..Tolerated::default()
    };
    let mut found = obstacles::find(view, &tolerated).into_iter();
    let own = found.find(|obstacle| obstacle.node.is_some_and(|node| in_sync.contains(&node)));
    own.map(|obstacle| obstacle.text)
}
