//! Elections of a replica from outside the ISR and the ELR: after every member has crashed, or when an unclean election
//! is allowed. [`super::log_comparison`] chooses the replica.
//!
//! Brokers report their log ends while a partition has no leader. This module must not wait for the reports. The driver
//! waits for the reports.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, LogReport, Partition};
use metadata::record::{LeaderChange, LeaderRecovery, PartitionChanged, Record};
use metadata::recovery_quorum::RecoveryQuorum;

use super::election::{ElectionResult, PartitionChangeBuilder};
use super::log_comparison::LogComparison;
use super::startup_wait::StartupWait;
use crate::command::{Candidate, Reply, UncleanElection};
use crate::decision::{Decision, DecisionContext};
use crate::election_config::{ElectionConfig, ElectionConfigCache, UncleanPolicy};
use crate::liveness::{BrokerLiveness, LogReports};
use crate::refusal::{PartitionName, Refusal};
use crate::settings::Settings;

/// Returns the leaderless partitions that can get a leader once their replicas have reported.
#[must_use]
pub fn partitions_awaiting_election(image: &Image, settings: &Settings) -> Vec<PartitionId> {
    let mut config = ElectionConfigCache::new(image, settings);
    let is_awaiting = |id: &PartitionId| {
        let topic = &image.topics[&id.topic];
        let state = &topic.partitions[&id.index];
        let config = config.for_topic(topic);
        let has_quorum = RecoveryQuorum::for_partition(image, *id).is_some();
        !config.is_diskless
            && (has_quorum || config.unclean == UncleanPolicy::Allowed)
            && state
                .replicas
                .iter()
                .any(|broker| can_lead(image, state, *broker))
    };
    image.lookup().leaderless().filter(is_awaiting).collect()
}

/// Returns true if [`elect`] would give the partition a leader.
#[must_use]
pub fn can_elect(
    image: &Image,
    config: &mut ElectionConfigCache<'_>,
    log_reports: &LogReports,
    id: PartitionId,
) -> bool {
    let Some(topic) = image.topics.get(&id.topic) else {
        return false;
    };
    elect_partition(image, log_reports, id, config.for_topic(topic)).is_some()
}

/// Returns true if the partition is leaderless and a replica that could lead has not reported its log end.
#[must_use]
pub fn is_awaiting_reports(image: &Image, log_reports: &LogReports, id: PartitionId) -> bool {
    let state = image.partition(id).filter(|state| state.leader.is_none());
    state.is_some_and(|state| {
        candidates(image, log_reports, id, state)
            .any(|candidate| candidate.can_lead && candidate.log_end.is_none())
    })
}

/// Runs the elections with the log reports received so far.
#[must_use]
pub fn elect(
    context: &DecisionContext<'_>,
    log_reports: &LogReports,
    partitions: &[PartitionId],
) -> Decision {
    let mut config = ElectionConfigCache::new(context.image, context.settings);
    let elected = partitions.iter().filter_map(|id| {
        elect_partition(
            context.image,
            log_reports,
            *id,
            config.for_topic(context.image.topics.get(&id.topic)?),
        )
    });
    let records = elected.map(Record::PartitionChanged).collect();
    Decision::with_records(records, Reply::Done).splittable()
}

/// Returns what [`super::elect_leaders`] would do with a partition.
///
/// # Errors
/// The partition does not exist, or has a leader.
pub fn preview(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    name: &PartitionName,
) -> Result<Decision, Refusal> {
    let log_reports = &liveness.log_reports;
    let id = name.resolve(context.image)?;
    let state = context.image.partition(id).filter(|state| state.leader.is_none());
    let state = state.ok_or_else(|| Refusal::ElectionNotNeeded(name.clone()))?;
    let chosen = compare_logs(context.image, log_reports, id, state).best_replica();
    Ok(Decision::new(Reply::ElectionPreviewed(UncleanElection {
        starting: StartupWait::new(context, liveness).starting_brokers(id),
        ..describe_election(context.image, log_reports, id, state, chosen)
    })))
}

/// Returns the change that gives the partition a leader, if the configuration allows one.
pub(super) fn elect_partition(
    image: &Image,
    log_reports: &LogReports,
    id: PartitionId,
    config: ElectionConfig,
) -> Option<PartitionChanged> {
    let state = image.partition(id)?;
    let logs = compare_logs(image, log_reports, id, state);
    let unclean = || match config.unclean {
        UncleanPolicy::Allowed => logs.best_replica().map(ElectionResult::Unclean),
        UncleanPolicy::Forbidden => None,
    };
    let best_log = logs.recovered_leader().or_else(unclean)?;
    PartitionChangeBuilder::new(id, state, image, config)
        .with_best_log(best_log)
        .build()
        .filter(|record| matches!(record.leader, Some(LeaderChange::To(_))))
}

/// Returns the unclean elections among records that were decided on `image`.
#[must_use]
pub fn unclean_elections_in(
    image: &Image,
    log_reports: &LogReports,
    records: &[Record],
) -> Vec<UncleanElection> {
    let elections = records.iter().filter_map(|record| {
        let Record::PartitionChanged(
            change @ PartitionChanged {
                leader: Some(LeaderChange::To(leader)),
                ..
            },
        ) = record
        else {
            return None;
        };
        let id = change.partition;
        let state = image.partition(change.partition)?;
        // A partition stays recovering until its ISR grows, so its leader may crash and return without a new loss.
        let is_returning =
            state.recovery == LeaderRecovery::Recovering && state.last_known_elr.contains(leader);
        let is_unclean = change.recovery.unwrap_or(state.recovery) == LeaderRecovery::Recovering
            && !state.is_in_isr_or_elr(*leader)
            && !is_returning;
        is_unclean.then(|| {
            (
                id,
                describe_election(image, log_reports, id, state, Some(*leader)),
            )
        })
    });
    elections.collect::<BTreeMap<_, _>>().into_values().collect()
}

fn candidates<'a>(
    image: &'a Image,
    log_reports: &'a LogReports,
    id: PartitionId,
    state: &'a Partition,
) -> impl Iterator<Item = Candidate> + 'a {
    state.replicas.iter().map(move |&broker| {
        let is_readable = log_reports.get(image, broker, id) != Some(LogReport::UNREADABLE);
        let can_lead = is_readable && can_lead(image, state, broker);
        // A candidate's report from an earlier leader epoch may be outdated by truncation or new records. For a replica
        // that cannot lead, it is the last available.
        let oldest = state.leader_epoch.0 - i32::from(!can_lead);
        let report = log_reports
            .get(image, broker, id)
            .filter(|report| oldest <= report.leader_epoch.0);
        Candidate {
            broker,
            can_lead,
            is_in_isr_or_elr: state.is_in_isr_or_elr(broker),
            log_end: report.map(|report| report.log_end),
            before_last_epoch: report.and_then(|report| report.before_last_epoch),
            high_watermark: report.map(|report| report.committed_end),
            missing_epoch: report.and_then(|report| report.missing_epoch),
            is_incomplete: report.is_some_and(|report| report.is_incomplete),
            gap_end: report.and_then(|report| report.gap_end),
        }
    })
}

fn can_lead(image: &Image, state: &Partition, broker: BrokerId) -> bool {
    let is_active = image
        .brokers
        .get(&broker)
        .is_some_and(|registration| registration.is_active());
    is_active && image.is_replica_online(state, broker)
}

fn compare_logs<'a>(
    image: &Image,
    log_reports: &LogReports,
    id: PartitionId,
    state: &'a Partition,
) -> LogComparison<'a> {
    LogComparison {
        state,
        quorum: RecoveryQuorum::for_partition(image, id),
        candidates: candidates(image, log_reports, id, state).collect(),
    }
}

fn describe_election(
    image: &Image,
    log_reports: &LogReports,
    id: PartitionId,
    state: &Partition,
    chosen: Option<BrokerId>,
) -> UncleanElection {
    let topic = image.topics.get(&id.topic).map(|topic| topic.name.clone());
    UncleanElection {
        id,
        name: PartitionName(topic.unwrap_or_default(), id.index.0),
        replicas: candidates(image, log_reports, id, state).collect(),
        chosen,
        starting: Vec::new(),
    }
}
