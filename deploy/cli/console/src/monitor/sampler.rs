//! Samples the brokers' traffic, the high watermarks and the groups at a fixed interval.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::coordinator::OFFSETS_TOPIC;
use cli_client::fan_out::BrokerFanOut;
use cli_client::fetch::{FETCH_VERSION, FetchLimits, fetch_request};
use cli_client::offsets::IsolationLevel;
use cli_client::position_lags::PositionLags;
use cli_client::{TopicLeaders, all_groups, describe, end_offsets};
use cli_io::error::CliError;
use host::{Clock as _, OsClock};
use tokio::time::{MissedTickBehavior, interval, timeout};
use wire::batch::Batches;

use super::groups::GroupPartition;
use super::state::{ClusterState, Monitor};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of records whose timestamps are read in one sample, and the time for reading them.
const TIMESTAMP_READS_MAX: usize = 32;
const TIMESTAMP_READS_TIMEOUT: Duration = Duration::from_millis(500);

/// The broker returns one whole batch.
const ONE_BATCH: FetchLimits = FetchLimits {
    max_wait_ms: 0,
    partition_bytes: 1,
    response_bytes: 1,
};

/// A topic, a partition and an offset.
type RecordPosition = (String, i32, i64);

/// Runs forever.
pub async fn run(monitor: &Monitor) {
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
        let topics = describe::describe_all_topics(brokers.cluster.any()).await?;
        let mut state = monitor.state.lock();
        if state.metadata.current().is_none() {
            state.set_topics(topics.into_iter());
        }
    }
    // The groups come first, so that no committed offset is beyond its high watermark.
    let (groups, mut failures) = all_groups::describe(&mut brokers).await;
    let topics: Vec<_> = monitor.state.lock().topics().cloned().collect();
    let topics: Vec<_> = topics.iter().map(AsRef::as_ref).collect();
    let ends = end_offsets::high_watermarks(&mut brokers, &topics).await;
    let position_lags = PositionLags::query(&mut brokers).await;
    {
        let state = &mut *monitor.state.lock();
        let now_ms = clock.wall().0;
        failures.extend(missing_coordinators(state, &brokers.broker_ids()));
        state.offsets.record(now_ms, &topics, &ends);
        let history = state.groups.get_or_insert_default();
        history.record(now_ms, groups, failures, &state.offsets);
        history.set_position_lags(&position_lags);
    }
    let _ = timeout(TIMESTAMP_READS_TIMEOUT, read_timestamps(monitor, &mut brokers)).await;
    Ok(())
}

fn missing_coordinators(state: &ClusterState, asked: &[i32]) -> Option<String> {
    let partitions = &state.topic(OFFSETS_TOPIC)?.partitions;
    let is_missing = partitions
        .iter()
        .any(|partition| partition.leader.is_none_or(|leader| !asked.contains(&leader)));
    is_missing.then(|| format!("some partitions of {OFFSETS_TOPIC} have no leader"))
}

/// Reads the timestamps of waiting records that are older than the samples, starting with the largest lags.
async fn read_timestamps(monitor: &Monitor, brokers: &mut BrokerFanOut) {
    let positions = unread_positions(&monitor.state.lock());
    for position in positions {
        // Marks the record first, so that a read that times out is not repeated.
        set_timestamp(&mut monitor.state.lock(), &position, None);
        let time_ms = read_timestamp(monitor, brokers, &position).await;
        set_timestamp(&mut monitor.state.lock(), &position, time_ms);
    }
}

fn unread_positions(state: &ClusterState) -> BTreeSet<RecordPosition> {
    let groups = state.groups.iter().flat_map(|groups| groups.by_name.values());
    let is_unread = |partition: &&GroupPartition| {
        partition.record_time_ms.is_none() && partition.behind.is_some_and(|behind| behind.is_lower_bound)
    };
    // The partition with the largest lag usually decides a group's time behind, so every group gets its turn early.
    let mut unread = Vec::new();
    for group in groups {
        let read = group
            .partitions
            .iter()
            .filter(|partition| partition.record_time_ms.is_some())
            .count();
        let mut own: Vec<_> = group
            .partitions
            .iter()
            .filter(is_unread)
            .map(|partition| &partition.view)
            .collect();
        own.sort_by_key(|view| std::cmp::Reverse(view.lag));
        unread.extend((read..).zip(own).take(TIMESTAMP_READS_MAX));
    }
    unread.sort_by_key(|(turn, view)| (*turn, std::cmp::Reverse(view.lag)));
    let first = unread.into_iter().take(TIMESTAMP_READS_MAX);
    first
        .filter_map(|(_, view)| Some((view.topic.clone(), view.partition, view.committed?)))
        .collect()
}

fn set_timestamp(
    state: &mut ClusterState,
    (topic, partition, offset): &RecordPosition,
    time_ms: Option<i64>,
) {
    let groups = state
        .groups
        .iter_mut()
        .flat_map(|groups| groups.by_name.values_mut());
    for it in groups.flat_map(|group| &mut group.partitions) {
        if (it.view.committed, it.view.partition, &it.view.topic) == (Some(*offset), *partition, topic) {
            it.record_time_ms = Some(time_ms);
        }
    }
}

/// Returns the timestamp of the batch at a position.
async fn read_timestamp(
    monitor: &Monitor,
    brokers: &mut BrokerFanOut,
    (name, partition, offset): &RecordPosition,
) -> Option<i64> {
    let view = monitor.state.lock().topic(name).cloned()?;
    let leader = view.partitions.get(usize::try_from(*partition).ok()?)?.leader?;
    let topic = TopicLeaders {
        name: name.clone(),
        id: view.id.parse().ok()?,
        leaders: BTreeMap::new(),
    };
    let request = fetch_request(
        &topic,
        &[(*partition, *offset)].into(),
        IsolationLevel::ReadUncommitted,
        ONE_BATCH,
    );
    let fetch = async |_, client: &mut Client| Ok(client.call(FETCH_VERSION, &request).await?.1);
    let response = brokers.call_each([leader], fetch).await.remove(&leader)?.ok()?;
    let records = response.responses.first()?.partitions.first()?.records.bytes()?;
    Some(Batches::new(records.clone()).next()?.ok()?.header.max_timestamp).filter(|time_ms| 0 <= *time_ms)
}
