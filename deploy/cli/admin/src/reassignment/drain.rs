//! Drains brokers: cordons them so that they get no new replicas, moves all replicas off, and unregisters them.
//!
//! A drain first stores a [`Marker`] for each broker and then plans again. Of two drains that start together, at least
//! one therefore sees the other. This module must not cordon or move anything before that second plan succeeds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::metadata_request;
use cli_client::errors::check_write_error;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::table::{format_ids, pluralize};
use host::{Clock as _, OsClock};
use ids::Moment;
use wire::ErrorCode;
use wire::messages::UnregisterBrokerRequest;

use super::cluster_state::{ClusterState, PartitionKey};
use super::configs::KeyChanges;
use super::drain_plan::DrainPlan;
use super::executor::{ReassignmentExecutor, ThrottleArgs, reconcile_until_done};
use super::markers::{self, Marker};
use super::new_leaders::{self, OldLeaders};
use super::throttles::Throttles;
use super::{cordons, requests};

/// A target broker is replaced after this time without a response. A quick restart keeps what it has copied.
const TARGET_TIMEOUT: Duration = Duration::from_secs(10);
/// The controller ends a handover after 18 seconds, even if it has not finished.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(20);
/// A move that is stalled for this long is passed to the caller. The restart of a broker takes less.
const BLOCKED_AFTER_MS: u64 = 60_000;
/// The number of rounds that a drain waits for a conflicting drain to withdraw.
const CONFLICT_ROUNDS_MAX: usize = 10;

/// A drain that the cluster would accept.
#[derive(Debug)]
pub struct ValidatedDrain {
    pub plan: DrainPlan,
    can_cordon: bool,
}

/// Plans a drain and makes every check that needs no change. Both the dry run and the real run start with this.
///
/// # Errors
/// Fails if the other brokers cannot hold all replicas or take over the diskless partitions, if only leaderless partitions
/// are left, or if a permission is missing.
pub async fn validate(
    client: &mut Client,
    state: &ClusterState,
    leaving: &[i32],
) -> Result<ValidatedDrain, CliError> {
    let plan = DrainPlan::new(state, leaving, &state.unresponsive_targets());
    plan.require_capacity()?;
    if plan.targets.is_empty() && plan.cancellations.is_empty() && state.diskless_led_by(leaving).is_empty() {
        plan.require_leaders()?;
    }
    if let Some(reason) = takeover_objection(client, state, leaving).await? {
        return Err(CliError::Failed(format!("cannot drain: {reason}")));
    }
    requests::validate(client, &plan.state, &plan.targets).await?;
    if let Some(topic) = &state.hidden_topic {
        validate_hidden_topic(client, topic).await?;
    }
    let can_cordon = cordons::are_supported(state).await?;
    if !can_cordon {
        eprint(
            "warning: cordons need metadata.version 4.3-IV0, so the brokers can still receive new \
             partitions; the drain moves those too",
        );
    }
    if let count @ 1.. = state.diskless_led_by(leaving).len() {
        eprint(&format!(
            "in this drain, the controller moves {} without copying records",
            pluralize(count, "diskless partition")
        ));
    }
    Ok(ValidatedDrain { plan, can_cordon })
}

/// Drains the brokers and unregisters them in the given order. Returns the number of moved partitions. While it
/// runs, it passes the reason why it is blocked, or `None`, to `on_blocked`.
///
/// # Errors
/// Fails if the drain is rejected or cancelled, a partition cannot move or is not served afterwards, or the
/// cluster stays unresponsive.
pub async fn run(
    conn_config: &ConnectionConfig,
    leaving: &[i32],
    pace: ThrottleArgs,
    on_blocked: &dyn Fn(Option<String>),
) -> Result<usize, CliError> {
    let mut client = Client::connect(conn_config).await?;
    let state = ClusterState::fetch(&mut client).await?;
    let (resumed, newly_marked): (Vec<i32>, Vec<i32>) =
        leaving.iter().partition(|id| state.is_draining(**id));
    let validated = validate(&mut client, &state, leaving)
        .await
        .map_err(|error| with_next_step(error, &resumed))?;
    // An earlier run may have moved any partition to a leader that does not serve it.
    let inherited = state.select(|_, placement| !resumed.is_empty() && !placement.has_replica_on(leaving));
    if let Err(error) = validated.plan.require_leaders() {
        eprint(&format!("warning: only the other partitions will move; {error}"));
    }
    let mut drain = Drain {
        leaving,
        can_cordon: validated.can_cordon,
        newly_marked,
        phase: DrainPhase::Unmarked,
        executor: ReassignmentExecutor::new(pace),
        clock: OsClock::new(),
        responded_at: BTreeMap::new(),
        emptied_at: None,
        leaderless_at_start: validated.plan.leaderless,
        old_leaders: inherited.into_iter().map(|name| (name, None)).collect(),
        diskless: BTreeSet::new(),
        on_blocked,
    };
    let result = reconcile_until_done(conn_config, async |client, state| {
        drain.round(client, &state).await
    })
    .await;
    match (result, drain.phase) {
        (Err(error), _) | (Ok(()), DrainPhase::Blocked(error)) => Err(with_next_step(error, leaving)),
        (Ok(()), DrainPhase::Withdrawn(error)) => Err(with_next_step(error, &resumed)),
        (Ok(()), DrainPhase::Cancelled(ids)) => {
            // The last round may have started reassignments that the cancelling command did not see.
            cancel(conn_config, &ids).await?;
            let others: Vec<i32> = leaving.iter().copied().filter(|id| !ids.contains(id)).collect();
            let message = format!(
                "another command cancelled the drain of brokers: {}",
                format_ids(&ids)
            );
            Err(with_next_step(CliError::Failed(message), &others))
        }
        (Ok(()), _) => {
            let mut moved = drain.diskless;
            moved.extend(drain.executor.moved.into_keys());
            Ok(moved.len())
        }
    }
}

/// Cancels a drain, even one that is running. Moved replicas stay where they are, and the brokers get their previous
/// cordons back.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a request.
pub async fn cancel(conn_config: &ConnectionConfig, staying: &[i32]) -> Result<(), CliError> {
    let mut rejections = requests::Rejections::new();
    let round = async |client: &mut Client, state: ClusterState| {
        markers::write(client, marker_deletions(staying)).await?;
        let moving =
            state.select(|_, placement| placement.removing_replicas.iter().any(|id| staying.contains(id)));
        rejections = requests::try_cancel(client, &moving).await?;
        if rejections.len() < moving.len() {
            return Ok(false);
        }
        Throttles::default().clear(client, &state).await?;
        for id in staying {
            cordons::restore(client, &state, *id).await?;
        }
        Ok(true)
    };
    reconcile_until_done(conn_config, round).await?;
    requests::require_accepted(&rejections).map_err(|error| {
        CliError::Failed(format!(
            "{error}\nthe drain is cancelled and its cordons are removed, but that reassignment goes on; \
             `millrace partition reassignments` shows its progress"
        ))
    })
}

enum DrainPhase {
    Unmarked,
    /// The markers are stored, and planning has failed `conflicts` times since.
    Marked {
        conflicts: usize,
    },
    Moving,
    /// Everything has moved except for partitions that have had no leader from the start.
    Blocked(CliError),
    /// The drain has removed its markers without changing anything else.
    Withdrawn(CliError),
    /// Another command has removed the markers of these brokers.
    Cancelled(Vec<i32>),
}

struct Drain<'a> {
    leaving: &'a [i32],
    can_cordon: bool,
    /// The leaving brokers that no earlier drain had marked.
    newly_marked: Vec<i32>,
    phase: DrainPhase,
    executor: ReassignmentExecutor,
    clock: OsClock,
    responded_at: BTreeMap<i32, Moment>,
    /// The time from which the drain has waited only for new leaders.
    emptied_at: Option<Moment>,
    leaderless_at_start: Vec<PartitionKey>,
    /// The partitions whose new leaders must serve.
    old_leaders: OldLeaders,
    /// The diskless partitions that the leaving brokers have led.
    diskless: BTreeSet<PartitionKey>,
    on_blocked: &'a dyn Fn(Option<String>),
}

impl Drain<'_> {
    /// Returns true when the drain has ended.
    async fn round(&mut self, client: &mut Client, state: &ClusterState) -> Result<bool, CliError> {
        let is_cancelled = |id: &i32| state.is_member(*id) && !state.is_draining(*id);
        let cancelled: Vec<i32> = self.leaving.iter().copied().filter(is_cancelled).collect();
        let plan = DrainPlan::new(state, self.leaving, &self.lost_targets(state));
        self.record_leaders(state);
        self.phase = match (&self.phase, plan.require_capacity()) {
            (DrainPhase::Unmarked, _) => {
                markers::write(
                    client,
                    self.leaving.iter().map(|id| Marker::Drain(*id).set()).collect(),
                )
                .await?;
                DrainPhase::Marked { conflicts: 0 }
            }
            _ if !cancelled.is_empty() => DrainPhase::Cancelled(cancelled),
            (DrainPhase::Marked { conflicts }, Err(error)) => {
                // Of two drains that exclude each other, the one with the lowest broker ID goes ahead.
                let has_priority = state
                    .draining()
                    .min()
                    .is_some_and(|id| self.leaving.contains(&id));
                if has_priority && *conflicts < CONFLICT_ROUNDS_MAX {
                    DrainPhase::Marked {
                        conflicts: conflicts + 1,
                    }
                } else {
                    markers::write(client, marker_deletions(&self.newly_marked)).await?;
                    DrainPhase::Withdrawn(error)
                }
            }
            (_, capacity) => {
                self.phase = DrainPhase::Moving;
                if !self.move_replicas(client, state, &plan).await? {
                    self.emptied_at = None;
                    return Ok(false);
                }
                capacity?;
                match plan.require_leaders() {
                    Ok(()) => return self.finish(client, state).await,
                    Err(error) if plan.leaderless == self.leaderless_at_start => DrainPhase::Blocked(error),
                    // The broker may only be restarting.
                    Err(error) => return Err(error),
                }
            }
        };
        Ok(!matches!(self.phase, DrainPhase::Marked { .. }))
    }

    fn record_leaders(&mut self, state: &ClusterState) {
        for name in state.select(|_, placement| placement.has_replica_on(self.leaving)) {
            let leader = state.partitions[&name].leader;
            self.old_leaders.entry(name).or_insert(leader);
        }
        self.diskless.extend(state.diskless_led_by(self.leaving));
    }

    fn lost_targets(&mut self, state: &ClusterState) -> Vec<i32> {
        let now = self.clock.now();
        let responding = state
            .brokers
            .keys()
            .filter(|id| state.conn_config(**id).is_some());
        self.responded_at.extend(responding.map(|id| (*id, now)));
        let mut lost = state.unresponsive_targets();
        lost.retain(|id| {
            self.responded_at
                .get(id)
                .is_none_or(|at| now.since(*at) >= TARGET_TIMEOUT)
        });
        lost
    }

    /// Returns true when nothing is left that can move.
    async fn move_replicas(
        &mut self,
        client: &mut Client,
        state: &ClusterState,
        plan: &DrainPlan,
    ) -> Result<bool, CliError> {
        let mut newly_cordoned = false;
        if self.can_cordon {
            for id in self.leaving {
                newly_cordoned |= cordons::set(state, *id).await?;
            }
        }
        let rejected = requests::try_cancel(client, &plan.cancellations).await?;
        if let cancelled @ 1.. = plan.cancellations.len() - rejected.len() {
            eprint(&format!(
                "cancelled {} to brokers that are being drained or not responding; planning again",
                pluralize(cancelled, "reassignment")
            ));
            return Ok(false);
        }
        let mut pending = plan.targets.clone();
        pending.retain(|name, target| {
            !state.is_reassigning(name) || (state.is_stuck(name) && *target != state.partitions[name].target)
        });
        let has_pending = !pending.is_empty();
        let step = self.executor.step(client, state, pending, |name, placement| {
            placement.has_replica_on(self.leaving) && plan.leaderless.binary_search(name).is_err()
        });
        let is_done = step.await?;
        // A stuck move that cannot be cancelled never ends, so the drain fails once nothing else is left.
        let mut awaited =
            (state.reassigning()).filter(|(_, placement)| placement.has_replica_on(self.leaving));
        if !has_pending && awaited.all(|(name, _)| state.is_stuck(name)) {
            requests::require_accepted(&rejected)?;
        }
        if self.emptied_at.is_none() {
            let stall = self.executor.longest_stall();
            let lasting = stall.filter(|stall| stall.duration_ms >= BLOCKED_AFTER_MS);
            (self.on_blocked)(lasting.map(|stall| format!("{}; {}", stall.describe(), stall.next)));
        }
        // A partition may have been created between the snapshot and the cordon.
        Ok(is_done && !newly_cordoned)
    }

    /// Unregisters the brokers once the new leaders serve. Returns true when that is done.
    async fn finish(&mut self, client: &mut Client, state: &ClusterState) -> Result<bool, CliError> {
        let now = self.clock.now();
        let waited = now.since(*self.emptied_at.get_or_insert(now));
        let Some(reason) = self.takeover_obstacle(client, state).await? else {
            return self.unregister(client, state).await;
        };
        if waited < TAKEOVER_TIMEOUT {
            return Ok(false);
        }
        let reason = format!("the drain is stalled: {reason}");
        (self.on_blocked)(Some(reason.clone()));
        Err(CliError::Failed(reason))
    }

    async fn takeover_obstacle(
        &self,
        client: &mut Client,
        state: &ClusterState,
    ) -> Result<Option<String>, CliError> {
        if let Some(reason) = takeover_objection(client, state, self.leaving).await? {
            return Ok(Some(reason));
        }
        // A cordon makes the controller move diskless partitions. Without cordons, the unregistration does.
        if self.can_cordon
            && let Some((topic, index)) = state.diskless_led_by(self.leaving).first()
        {
            return Ok(Some(format!(
                "no other broker has taken over the diskless partition {topic}-{index}; run `millrace status` to check \
                 their object store"
            )));
        }
        new_leaders::find_unserved(client, state, &self.old_leaders).await
    }

    /// Returns true once a snapshot shows the brokers both empty and unregistered. A broker without a cordon can receive
    /// a partition until it is unregistered.
    async fn unregister(&self, client: &mut Client, state: &ClusterState) -> Result<bool, CliError> {
        let mut registered = self.leaving.to_vec();
        registered.retain(|id| state.brokers.contains_key(id));
        if registered.is_empty() {
            let mut changes = marker_deletions(self.leaving);
            changes.extend(
                self.leaving
                    .iter()
                    .flat_map(|id| cordons::marker_deletions(state, *id)),
            );
            return markers::write(client, changes).await.map(|()| true);
        }
        if let Some(topic) = &state.hidden_topic {
            return Err(hidden_topic_error(topic));
        }
        for broker_id in registered {
            let (_, response) = client.call(0, &UnregisterBrokerRequest { broker_id }).await?;
            check_write_error(
                response.error_code,
                response.error_message.as_deref(),
                &format!("broker {broker_id}"),
            )?;
        }
        Ok(false)
    }
}

async fn takeover_objection(
    client: &mut Client,
    state: &ClusterState,
    leaving: &[i32],
) -> Result<Option<String>, CliError> {
    let stays = |id: i32| !leaving.contains(&id) && !state.is_draining(id) && state.conn_config(id).is_some();
    new_leaders::takeover_objection(client, &state.diskless_led_by(leaving), stays).await
}

fn marker_deletions(brokers: &[i32]) -> KeyChanges {
    brokers.iter().map(|id| Marker::Drain(*id).delete()).collect()
}

/// Adds to an error how to end the drain of the brokers that stay marked.
fn with_next_step(error: CliError, marked: &[i32]) -> CliError {
    if marked.is_empty() {
        return error;
    }
    let command = format!("millrace broker drain {}", format_ids(marked));
    CliError::Failed(format!(
        "{error}\nthe drain is unfinished, and its cordons and throttles stay; run `{command}` to finish \
         it, or `{command} --cancel` to remove them"
    ))
}

/// Accepts a topic that is hidden only because it was just created or deleted.
async fn validate_hidden_topic(client: &mut Client, topic: &str) -> Result<(), CliError> {
    let request = metadata_request(&[topic]);
    let (_, response) = client.call(12, &request).await?;
    match response.topics.first().map(|topic| topic.error_code) {
        Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Err(hidden_topic_error(topic)),
        _ => Ok(()),
    }
}

fn hidden_topic_error(topic: &str) -> CliError {
    CliError::Failed(format!(
        "the brokers hold topic {topic}, which the caller cannot describe; a drain needs permission to \
         describe every topic"
    ))
}
