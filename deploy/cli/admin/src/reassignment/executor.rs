//! Executes reassignments in limited batches and reports progress. Fetches the cluster state again in every round,
//! because brokers and topics can come and go.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::retry::Retry;
use cli_io::error::CliError;
use cli_io::quantity::size_in;
use cli_io::terminal::eprint;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize};
use host::{Clock as _, OsClock};
use ids::Moment;

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::plan::TargetAssignments;
use super::requests;
use super::throttles::Throttles;

/// The interval between rounds.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The number of consecutive failed rounds tolerated after a successful one. This is enough for a broker restart.
const FAILURES_MAX: usize = 120;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);

/// Options that limit the speed of reassignments.
#[derive(Clone, Copy, Debug, Args)]
pub struct ThrottleArgs {
    /// Bytes per second that each broker sends and fetches for the moves, such as 10MB or 10MiB/s. It must exceed the
    /// write rate of the partitions being moved.
    #[arg(long, value_name = "BYTES", default_value = "50000000", value_parser = size_in(1..=(1_u64 << 62) - 1))]
    pub throttle: u64,
    /// Maximum number of partitions to copy at a time.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=500))]
    pub at_once: u16,
}

/// Fetches the state and runs `round` until it returns true.
///
/// # Errors
/// Returns the error of the first round, or the last of too many consecutive errors.
pub async fn reconcile_until_done(
    conn_config: &ConnectionConfig,
    mut round: impl AsyncFnMut(&mut Client, ClusterState) -> Result<bool, CliError>,
) -> Result<(), CliError> {
    let mut conn_config = conn_config.clone();
    let mut retry = Retry::every(POLL_INTERVAL);
    let mut failures_left = 0;
    loop {
        let done = async {
            let mut client = Client::connect(&conn_config).await?;
            let state = ClusterState::fetch(&mut client).await?;
            // Prefer the brokers that stay, because the bootstrap broker may be one that is being removed.
            let staying = state.brokers.keys().rev().filter(|id| !state.is_draining(**id));
            for address in staying
                .filter_map(|id| state.conn_config(*id))
                .flat_map(|own| &own.brokers)
            {
                conn_config.brokers.retain(|known| known != address);
                conn_config.brokers.insert(0, address.clone());
            }
            round(&mut client, state).await
        };
        match done.await {
            Ok(true) => return Ok(()),
            Ok(false) => {
                failures_left = FAILURES_MAX;
                retry.reset_progress();
            }
            Err(error) if failures_left == 0 => return Err(error),
            Err(error) => {
                failures_left -= 1;
                retry.report_waiting(&error.to_string());
            }
        }
        retry.backoff().await;
    }
}

/// Executes the reassignments of one command.
#[derive(Debug)]
pub struct ReassignmentExecutor {
    limits: ThrottleArgs,
    throttles: Throttles,
    /// The reassignments that it has started or found in progress.
    pub moved: TargetAssignments,
    clock: OsClock,
    reported_at: Option<Moment>,
}

impl ReassignmentExecutor {
    /// Creates an executor.
    pub fn new(limits: ThrottleArgs) -> ReassignmentExecutor {
        ReassignmentExecutor {
            limits,
            throttles: Throttles::default(),
            moved: TargetAssignments::new(),
            clock: OsClock::new(),
            reported_at: None,
        }
    }

    /// Starts as many pending reassignments as the limit allows, counting the `awaited` ones in progress. Returns true
    /// once none of either kind is left and the throttles are removed.
    ///
    /// # Errors
    /// Fails if the broker does not respond or rejects a request.
    pub async fn step(
        &mut self,
        client: &mut Client,
        state: &ClusterState,
        pending: TargetAssignments,
        awaited: impl Fn(&PartitionKey, &Placement) -> bool,
    ) -> Result<bool, CliError> {
        let running = state
            .reassigning()
            .filter(|(name, placement)| awaited(name, placement));
        let running: TargetAssignments = running
            .map(|(name, placement)| (name.clone(), placement.target.clone()))
            .collect();
        if pending.is_empty() && running.is_empty() {
            self.throttles.clear(client, state).await?;
            return Ok(true);
        }
        self.report_progress(state, &running, &pending);
        let needs_copy = |(name, target): &(PartitionKey, Vec<i32>)| {
            target
                .iter()
                .any(|id| !state.partitions[name].target.contains(id))
        };
        let (copied, reordered): (TargetAssignments, TargetAssignments) =
            pending.into_iter().partition(needs_copy);
        // A reassignment that gets another target must not wait for its own end.
        let others = running.keys().filter(|name| !copied.contains_key(*name));
        let free = usize::from(self.limits.at_once).saturating_sub(others.count());
        let batch: TargetAssignments = copied.into_iter().take(free).chain(reordered).collect();
        let active: TargetAssignments = running.into_iter().chain(batch.clone()).collect();
        let is_finished = |name: &PartitionKey| {
            self.moved.contains_key(name) && !active.contains_key(name) && !state.is_reassigning(name)
        };
        self.throttles
            .set(client, self.limits.throttle, state, &active, is_finished)
            .await?;
        requests::start(client, state, &batch).await?;
        self.moved.extend(active);
        Ok(false)
    }

    fn report_progress(
        &mut self,
        state: &ClusterState,
        running: &TargetAssignments,
        pending: &TargetAssignments,
    ) {
        let now = self.clock.now();
        if self
            .reported_at
            .is_some_and(|at| now.since(at) < PROGRESS_INTERVAL)
        {
            return;
        }
        self.reported_at = Some(now);
        let left = pluralize(running.len() + pending.len(), "partition");
        let bytes = format_bytes(bytes_to_copy(state, running) + bytes_to_copy(state, pending));
        let is_offline = |id: &i32| state.conn_config(*id).is_none();
        let offline: BTreeSet<i32> = running.values().flatten().copied().filter(is_offline).collect();
        let offline = if offline.is_empty() {
            String::new()
        } else {
            format!(
                "; these target brokers are not responding: {}",
                format_ids(&Vec::from_iter(offline))
            )
        };
        eprint(&format!(
            "{left} and {bytes} left to move, {} in progress{offline}",
            running.len()
        ));
    }
}

/// The bytes that are still to be copied for these targets.
pub fn bytes_to_copy(state: &ClusterState, targets: &TargetAssignments) -> u64 {
    let missing_bytes = targets.iter().flat_map(|(name, target)| {
        let placement = &state.partitions[name];
        let new = target
            .iter()
            .filter(|id| placement.adding_replicas.contains(id) || !placement.target.contains(id));
        new.map(|id| placement.bytes_to_copy(*id))
    });
    missing_bytes.sum()
}
