//! Samples the brokers' traffic, the high watermarks and the groups at a fixed interval.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::coordinator::OFFSETS_TOPIC;
use cli_client::fan_out::BrokerFanOut;
use cli_client::group_activity;

use cli_client::position_lags::PositionLags;
use cli_client::{all_groups, end_offsets, reassignments};
use cli_io::error::CliError;
use host::{Clock as _, OsClock};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::next_record;
use super::state::{ClusterState, Monitor};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The time in each sample for reading the next records of groups.
const PROBES_TIMEOUT: Duration = Duration::from_millis(500);

/// The coordinators judge their groups no more often.
const TRENDS_INTERVAL: Duration = Duration::from_secs(5);

/// Runs forever.
pub async fn run(monitor: &Monitor) {
    tokio::join!(sample_offsets(monitor), sample_trends(monitor));
}

async fn sample_trends(monitor: &Monitor) {
    loop {
        tokio::time::sleep(TRENDS_INTERVAL.max(monitor.interval)).await;
        let mut activities = BTreeMap::new();
        if let Ok(mut brokers) = BrokerFanOut::connect(&monitor.brokers(), REQUEST_TIMEOUT).await {
            activities = group_activity::describe_all(&mut brokers).await;
        }
        monitor.state.lock().activities = activities;
    }
}

async fn sample_offsets(monitor: &Monitor) {
    let clock = OsClock::new();
    let mut ticker = interval(monitor.interval);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticker.tick().await;
        if let Err(error) = sample(monitor, &clock).await {
            let state = &mut *monitor.state.lock();
            let now_ms = clock.wall().0;
            state.traffic.record(now_ms, BTreeMap::new());
            state.groups.get_or_insert_default().record(
                now_ms,
                Vec::new(),
                vec![error.to_string()],
                &state.offsets,
            );
            if state.metadata.current().is_none() {
                state.topics.error = Some(error.to_string());
            }
        }
    }
}

async fn sample(monitor: &Monitor, clock: &OsClock) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(&monitor.brokers(), REQUEST_TIMEOUT).await?;
    let started_ms = clock.wall().0;
    let report = async |_, client: &mut Client| Ok(broker_report::fetch(client, ReportScope::Broker).await);
    let reports = brokers.call_each(brokers.broker_ids(), report).await.into_iter();
    let totals = reports.filter_map(|(broker, report)| Some((broker, report.ok()??.traffic?)));
    monitor.state.lock().traffic.record(started_ms, totals.collect());
    if monitor.state.lock().metadata.current().is_none() {
        let (topics, moving) = reassignments::describe_all_topics(brokers.cluster.any()).await?;
        let mut state = monitor.state.lock();
        if state.metadata.current().is_none() {
            state.set_topics(topics.into_iter());
            state.reassignments = moving;
        }
    }

    let topics: Vec<_> = monitor.state.lock().topics().cloned().collect();
    let topics: Vec<_> = topics.iter().map(AsRef::as_ref).collect();
    // In this order, a committed offset is outside the log only if it really was.
    let starts = end_offsets::log_starts(&mut brokers, &topics).await;
    let (groups, mut failures) = all_groups::describe(&mut brokers).await;
    let ends = end_offsets::high_watermarks(&mut brokers, &topics).await;
    let position_lags = PositionLags::query(&mut brokers).await;
    {
        let state = &mut *monitor.state.lock();
        let now_ms = clock.wall().0;
        failures.extend(missing_coordinators(state, &brokers.broker_ids()));
        state.offsets.record(now_ms, &topics, &starts, &ends);
        let transactions = state.open_transactions().to_vec();
        let history = state.groups.get_or_insert_default();
        history.record(now_ms, groups, failures, &state.offsets);
        history.find_problems(&transactions, now_ms);
        history.set_position_lags(&position_lags);
    }
    let _ = timeout(
        PROBES_TIMEOUT,
        next_record::probe(monitor, &mut brokers, clock.wall().0),
    )
    .await;
    Ok(())
}

fn missing_coordinators(state: &ClusterState, asked: &[i32]) -> Option<String> {
    let partitions = &state.topic(OFFSETS_TOPIC)?.partitions;
    let is_missing = partitions
        .iter()
        .any(|partition| partition.leader.is_none_or(|leader| !asked.contains(&leader)));
    is_missing.then(|| format!("some partitions of {OFFSETS_TOPIC} have no leader"))
}
