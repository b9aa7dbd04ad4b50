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
use findings::snapshot::StallView;
use host::{Clock as _, OsClock};
use ids::Moment;

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::plan::TargetAssignments;
use super::progress::{self, Progress};
use super::throttles::Throttles;
use super::{requests, stalls};

/// The interval between rounds.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The number of consecutive failed rounds tolerated after a successful one. This is enough for a broker restart.
const FAILURES_MAX: usize = 120;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
const STALL_REPORT_INTERVAL: Duration = Duration::from_secs(15);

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
    progress: Progress,
    stalls_reported_at: Moment,
}

impl ReassignmentExecutor {
    /// Creates an executor.
    pub fn new(limits: ThrottleArgs) -> ReassignmentExecutor {
        let clock = OsClock::new();
        ReassignmentExecutor {
            limits,
            throttles: Throttles::default(),
            moved: TargetAssignments::new(),
            reported_at: None,
            progress: Progress::default(),
            stalls_reported_at: clock.now(),
            clock,
        }
    }

    /// Starts as many pending reassignments as the limit allows, counting the `awaited` ones in progress. Returns true
    /// once none of either kind is left and the throttles are removed.
    ///
    /// # Errors
    /// Fails if the broker does not respond or rejects a request, or if only rejected reassignments are left.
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
        let had_stalls = !self.progress.stalls.is_empty();
        let now = self.clock.now();
        self.progress
            .observe(state, (&running, &pending), self.limits.throttle, now);
        if pending.is_empty() && running.is_empty() {
            self.throttles.clear(client, state).await?;
            return Ok(true);
        }
        self.report_progress(state, &running, &pending);
        let is_first_stall = !had_stalls && !self.progress.stalls.is_empty();
        if is_first_stall || now.since(self.stalls_reported_at) >= STALL_REPORT_INTERVAL {
            self.report_stalls(client, &running).await;
        }
        let batch = next_batch(
            state,
            &running,
            &pending,
            &self.progress,
            self.limits.at_once.into(),
        );
        let mut active: TargetAssignments = running.clone().into_iter().chain(batch.clone()).collect();
        let is_finished = |name: &PartitionKey| {
            self.moved.contains_key(name) && !active.contains_key(name) && !state.is_reassigning(name)
        };
        self.throttles
            .set(client, self.limits.throttle, state, &active, is_finished)
            .await?;
        let rejections = requests::start(client, state, &batch).await?;
        active.retain(|name, _| !rejections.contains_key(name));
        let known = &mut self.progress.rejections;
        known.retain(|name, _| !batch.contains_key(name));
        known.extend(rejections);
        self.moved.extend(active);
        if running.is_empty() && known.len() == pending.len() {
            requests::require_accepted(known)?;
        }
        Ok(false)
    }

    /// Returns the move that has been stalled for the longest time.
    pub fn longest_stall(&self) -> Option<&StallView> {
        let stalls = self.progress.stalls.values().map(|stall| &stall.view);
        stalls.max_by_key(|stall| stall.duration_ms)
    }

    /// The controller knows more causes, so its report of a move takes the place of this command's.
    async fn report_stalls(&mut self, client: &mut Client, running: &TargetAssignments) {
        let mut found = stalls::fetch(client).await;
        found.retain(|name, _| running.contains_key(name));
        for (name, stall) in &self.progress.stalls {
            found.entry(name.clone()).or_insert_with(|| stall.view.clone());
        }
        for line in stalls::lines(&Vec::from_iter(found.values())) {
            eprint(&line);
        }
        self.stalls_reported_at = self.clock.now();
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
        let waiting = pending.keys().filter(|name| !running.contains_key(*name));
        let left = pluralize(running.len() + waiting.count(), "partition");
        let bytes = format_bytes(bytes_to_copy(state, running) + bytes_to_copy(state, pending));
        let stalled = match self.progress.stalls.len() {
            0 => String::new(),
            count => format!(", {count} stalled"),
        };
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
            "{left} and {bytes} left to move, {} in progress{stalled}{offline}",
            running.len()
        ));
    }
}

/// Chooses the pending reassignments to start. Those that are stalled or cannot begin take no other's place.
pub(super) fn next_batch(
    state: &ClusterState,
    running: &TargetAssignments,
    pending: &TargetAssignments,
    progress: &Progress,
    at_once: usize,
) -> TargetAssignments {
    let needs_copy = |(name, target): &(&PartitionKey, &Vec<i32>)| {
        let current = &state.partitions[*name].target;
        target.iter().any(|id| !current.contains(id))
    };
    let possible = pending
        .iter()
        .filter(|(name, target)| progress::obstacle(state, name, target).is_none());
    let (mut copied, reordered): (Vec<_>, Vec<_>) = possible.partition(needs_copy);
    copied.sort_by_key(|(name, _)| progress.rejections.contains_key(*name));
    // A reassignment that gets another target must not wait for its own end.
    let others: Vec<&PartitionKey> = running
        .keys()
        .filter(|name| !pending.contains_key(*name))
        .collect();
    let batch = copied
        .into_iter()
        .take(progress.free_slots(&others, at_once))
        .chain(reordered);
    batch
        .map(|(name, target)| (name.clone(), target.clone()))
        .collect()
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
