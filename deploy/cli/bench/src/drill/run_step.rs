//! Runs one drill step: starts from a healthy cluster, injects the fault, waits for recovery, restores the nodes and
//! waits until the cluster is healthy again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::errors::check_error;
use cli_client::quorum::Quorum;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::voters;
use cli_io::error::CliError;
use cli_nodes::node_control::{FaultKind, NodeControl, controller_node};
use tokio::time::{sleep, timeout};
use wire::ErrorCode;
use wire::messages::create_partitions::CreatePartitionsTopic;
use wire::messages::elect_leaders::TopicPartitions;
use wire::messages::{CreatePartitionsRequest, ElectLeadersRequest};

use super::context::{DrillContext, REQUEST_TIMEOUT};
use super::health::{self, HealthyCluster};
use super::observers::{Observations, Observers};
use super::plan::{DrillStep, QUORUM_MIN};
use super::repair::RepairWatch;
use super::report::{Phase, StepResult, ThroughputSample, TimelineEvent, millis};

/// The quiet time before a fault, and the observation time after recovery.
const QUIET_PERIOD: Duration = Duration::from_secs(1);
/// The interval between points of the throughput plot.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Timeout for the cluster to recover from a fault, or to become healthy again, under load.
pub const RECOVERY_TIMEOUT: Duration = Duration::from_secs(600);

/// The times at which the recovery milestones were reached.
struct RecoveryTimes {
    /// The time at which a metadata change requested after the fault completed.
    changed: Option<Duration>,
    known: Duration,
    written: Duration,
}

/// Runs a step on a healthy cluster and leaves it healthy. `controllers` is the connection for observing them, if
/// available.
///
/// # Errors
/// Fails if a node cannot be faulted or restored, or the cluster does not recover.
pub async fn run(
    ctx: &Arc<DrillContext>,
    injector: &mut NodeControl,
    controllers: Option<&ConnectionConfig>,
    (round, step): (u16, DrillStep),
    cluster: &mut HealthyCluster,
    repair: &RepairWatch<'_>,
) -> Result<StepResult, CliError> {
    let observers = match controllers {
        Some(named) => Observers::start(Quorum::discover(named, named.brokers.clone()).await?, ctx, step),
        None => Observers::default(),
    };
    sleep(QUIET_PERIOD).await;
    if let Some(active) = step.replaced {
        injector
            .inject(FaultKind::Kill, &[controller_node(active)])
            .await?;
        await_failover(ctx, active).await?;
    }
    let process = controller_process(controllers, step).await;
    injector.prepare(step.fault, &step.nodes()).await?;
    *observers.observations.lock() = Observations::default();
    let fault_at = ctx.now();
    let quorum_needs_node = cluster.controllers.len() < QUORUM_MIN;
    let outcome = timeout(
        RECOVERY_TIMEOUT,
        inject_and_recover(ctx, injector, step, quorum_needs_node, &observers),
    )
    .await;
    let outcome = outcome.map_err(|_| {
        CliError::Failed(format!(
            "the cluster did not recover in time after this fault: {step}"
        ))
    })??;
    sleep(QUIET_PERIOD).await;
    let observed = observers.observations.lock().clone();
    let end = ctx.now();
    drop(observers);
    let (mut phases_ms, events) = phases(&observed, &outcome, fault_at);
    if step.awaits_repair
        && let Some(lost) = step.broker
    {
        repair.wait(&ctx.conn_config_without(step.broker), lost).await?;
        phases_ms.insert(Phase::Repaired, millis(ctx.now() - fault_at));
    }
    let restored_at = ctx.now();
    injector.restore(|_| true).await?;
    if step.fault != FaultKind::Pause
        && process.is_some()
        && process == controller_process(controllers, step).await
    {
        return Err(CliError::Failed(format!(
            "the controller still runs the same process after this fault: {step}; check what stops it"
        )));
    }
    *cluster = health::wait_healthy(&ctx.conn_config_without(None), RECOVERY_TIMEOUT).await?;
    restore_preferred_leaders(ctx).await?;
    let gap = |from, to| millis(ctx.acks.lock().longest_gap(from, to).0);
    phases_ms.insert(Phase::Gap, gap(fault_at, restored_at));
    phases_ms.insert(Phase::GapOnReturn, gap(restored_at, ctx.now()));
    Ok(StepResult {
        round,
        what: step.to_string(),
        phases_ms,
        events,
        timeline: timeline(ctx, fault_at, end),
    })
}

fn timeline(ctx: &DrillContext, fault_at: Duration, end: Duration) -> Vec<ThroughputSample> {
    let acks = ctx.acks.lock();
    let starts = (0..).map(|count| fault_at - QUIET_PERIOD + SAMPLE_INTERVAL * count);
    let point = |from: Duration| ThroughputSample {
        at_ms: millis(from + QUIET_PERIOD - fault_at).cast_signed() - millis(QUIET_PERIOD).cast_signed(),
        records: acks.records_between(from, from + SAMPLE_INTERVAL),
    };
    starts
        .take_while(|from| *from + SAMPLE_INTERVAL <= end)
        .map(point)
        .collect()
}

/// Returns the incarnation of the step's controller, if it responds and reports one.
async fn controller_process(controllers: Option<&ConnectionConfig>, step: DrillStep) -> Option<String> {
    let id = step.controller?;
    let quorum = Quorum::discover(controllers?, controllers?.brokers.clone())
        .await
        .ok()?;
    let (_, status) = quorum.members.into_iter().find(|(_, status)| status.id == id)?;
    Some(status.incarnation).filter(|incarnation| !incarnation.is_empty())
}

/// Restarts a controller that the quorum needs immediately, because nothing can be committed without it.
async fn inject_and_recover(
    ctx: &DrillContext,
    injector: &mut NodeControl,
    step: DrillStep,
    quorum_needs_node: bool,
    observers: &Observers,
) -> Result<RecoveryTimes, CliError> {
    let fault_at = ctx.now();
    let partitions = 1 + ctx
        .views
        .lock()
        .values()
        .map(|view| view.partitions)
        .max()
        .unwrap_or(0);
    let injected = async {
        injector.inject(step.fault, &step.nodes()).await?;
        if quorum_needs_node {
            injector
                .restore(|node| step.controller.map(controller_node) == Some(node))
                .await?;
        }
        match step.broker {
            Some(_) => Ok::<_, CliError>(None),
            None => add_partition(ctx, partitions).await.map(|()| Some(ctx.now())),
        }
    };
    let is_known = || match step.broker {
        Some(id) => ctx.all_views_match(step.broker, |view| !view.leaders_and_isr.contains(&id)),
        None => ctx.all_views_match(None, |view| partitions <= view.partitions),
    };
    let (changed, known) = tokio::try_join!(injected, async {
        Ok(poll_until(|| is_known().then(|| ctx.now())).await)
    })?;
    // Producers need no controller. After a broker fault, acknowledgements from before the broker was fenced do not
    // show recovery.
    let committed = observers.observations.lock().committed;
    let from = step
        .broker
        .map_or(fault_at, |_| committed.unwrap_or(known).min(known));
    let written = poll_until(|| ctx.acks.lock().all_written_since(from)).await;
    Ok(RecoveryTimes {
        changed,
        known,
        written,
    })
}

async fn poll_until<T>(found: impl Fn() -> Option<T>) -> T {
    loop {
        if let Some(found) = found() {
            return found;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// With two faulted nodes, a phase ends when it has ended for both. Each time is capped by the next phase, so that
/// observation delay cannot reorder the phases.
fn phases(
    observed: &Observations,
    outcome: &RecoveryTimes,
    fault_at: Duration,
) -> (BTreeMap<Phase, u64>, Vec<TimelineEvent>) {
    let since = |at: Duration| millis(at.saturating_sub(fault_at));
    let committed = observed
        .committed
        .or(outcome.changed)
        .map(|at| at.min(outcome.known));
    let decided = observed
        .decided
        .as_ref()
        .map(|(at, _)| *at)
        .or(observed.committed);
    let elected = decided.max(observed.successor.map(|(at, _)| at)).min(committed);
    let noticed = observed
        .leader_missed
        .max(observed.suspected.or(decided))
        .min(elected);
    let all = [
        (Phase::Noticed, noticed),
        (Phase::Elected, elected),
        (Phase::Committed, committed),
        (Phase::Known, Some(outcome.known)),
        (Phase::Written, Some(outcome.written)),
    ];
    let events = [
        observed
            .leader_missed
            .map(|at| (at, "loss of the active controller detected".to_owned())),
        observed
            .successor
            .map(|(at, id)| (at, format!("controller {id} is active"))),
        observed
            .suspected
            .map(|at| (at, "loss of the broker detected".to_owned())),
        observed.decided.as_ref().map(|(at, reason)| {
            (
                *at,
                format!("the broker is removed from its partitions' ISRs: {reason}"),
            )
        }),
    ];
    let mut events: Vec<TimelineEvent> = events
        .into_iter()
        .flatten()
        .map(|(at, what)| TimelineEvent {
            at_ms: since(at),
            what,
        })
        .collect();
    events.sort_by_key(|event| event.at_ms);
    (
        all.into_iter()
            .filter_map(|(phase, at)| Some((phase, since(at?))))
            .collect(),
        events,
    )
}

async fn connect(ctx: &DrillContext) -> Result<Client, CliError> {
    let mut client = Client::connect(&ctx.conn_config_without(None)).await?;
    client.set_request_timeout(REQUEST_TIMEOUT);
    Ok(client)
}

/// Adds a partition to the topic: a change that needs an active controller and is visible on every broker.
async fn add_partition(ctx: &DrillContext, partitions: usize) -> Result<(), CliError> {
    let count = i32::try_from(partitions).expect("the partition count must fit in an i32");
    let topics = vec![CreatePartitionsTopic {
        name: ctx.topic.clone(),
        count,
        assignments: None,
    }];
    let request = CreatePartitionsRequest {
        topics,
        timeout_ms: 2_500,
        validate_only: false,
    };
    loop {
        let response = async { Ok::<_, CliError>(connect(ctx).await?.call(3, &request).await?.1) }.await;
        match response.as_ref().map(|response| response.results.first()) {
            // An earlier attempt succeeded.
            Ok(Some(it)) if it.error_code == ErrorCode::INVALID_PARTITIONS => return Ok(()),
            Ok(Some(it)) if !it.error_code.is_retriable() => {
                return check_error(it.error_code, it.error_message.as_deref(), &ctx.topic);
            }
            _ => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Waits until a broker reports an active controller other than `old`.
async fn await_failover(ctx: &DrillContext, old: i32) -> Result<(), CliError> {
    let poll = async || {
        voters::describe_quorum(&mut connect(ctx).await?)
            .await
            .map(|(log, _)| log.leader_id)
    };
    let is_pending =
        |active: &Result<i32, CliError>| !active.as_ref().is_ok_and(|id| ![old, -1].contains(id));
    let active = Retry::every(POLL_INTERVAL)
        .with_timeout(RECOVERY_TIMEOUT)
        .poll_while(poll, is_pending)
        .await;
    if is_pending(&active) {
        Err(CliError::Failed(format!(
            "no controller took over from controller {old}"
        )))
    } else {
        Ok(())
    }
}

/// A restored broker leads nothing, so the next fault would have no impact. Only the drill's topic is rebalanced.
async fn restore_preferred_leaders(ctx: &DrillContext) -> Result<(), CliError> {
    let partitions = ctx.leaders.borrow().keys().copied().collect();
    let request = ElectLeadersRequest {
        topic_partitions: Some(vec![TopicPartitions {
            topic: ctx.topic.clone(),
            partitions,
        }]),
        timeout_ms: 2_500,
        ..Default::default()
    };
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(RECOVERY_TIMEOUT);
    while !ctx.all_views_match(None, |view| view.has_preferred_leaders) {
        let reason = format!("{} is not led by its preferred replicas", ctx.topic);
        if retry.is_exhausted() {
            return Err(CliError::Failed(reason));
        }
        if let Ok((_, response)) = connect(ctx).await?.call(2, &request).await
            && !response.error_code.is_retriable()
        {
            check_error(response.error_code, None, &reason)?;
        }
        retry.backoff_with_reason(async || reason).await;
    }
    warm_up(ctx).await;
    Ok(())
}

/// Waits until every partition has a new acknowledgement.
pub async fn warm_up(ctx: &DrillContext) {
    let from = ctx.now();
    poll_until(|| ctx.acks.lock().all_written_since(from)).await;
}
