//! Unclean elections: of the replicas that can lead, the one with the best log wins.
//!
//! Brokers report their log ends while a partition has no leader. This module must not wait for the reports. The driver
//! waits for the reports.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, LogEndPosition, Partition};
use metadata::record::{LeaderChange, LeaderRecovery, PartitionChanged, Record};

use super::election::PartitionChangeBuilder;
use super::emptied_logs::EmptiedEnd;
use super::startup_wait::StartupWait;
use crate::command::{Candidate, Reply, UncleanElection};
use crate::decision::{Decision, DecisionContext};
use crate::election_config::{ElectionConfig, ElectionConfigCache, UncleanPolicy};
use crate::liveness::{BrokerLiveness, LogReports};
use crate::mutants::{self, Mutant};
use crate::refusal::{PartitionName, Refusal};
use crate::settings::Settings;

/// Returns the leaderless partitions for which an unclean election is allowed and possible.
#[must_use]
pub fn partitions_awaiting_election(image: &Image, settings: &Settings) -> Vec<PartitionId> {
    let mut config = ElectionConfigCache::new(image, settings);
    let mut can_elect = |id: PartitionId| {
        let (state, config) = (
            image.partition(id)?,
            config.for_topic(image.topics.get(&id.topic)?),
        );
        let is_allowed = config.unclean == UncleanPolicy::Allowed
            || (state.elr.is_empty() && state.last_known_leader.is_some());
        is_allowed.then(|| elect_partition(image, &LogReports::default(), id, config))?
    };
    image
        .lookup()
        .leaderless()
        .filter(|id| can_elect(*id).is_some())
        .collect()
}

/// Returns true if the partition is leaderless and a replica that could lead has not reported its log end.
#[must_use]
pub fn is_awaiting_reports(image: &Image, log_reports: &LogReports, id: PartitionId) -> bool {
    let state = image.partition(id).filter(|state| state.leader.is_none());
    state.is_some_and(|state| {
        candidates(image, log_reports, id, state).any(|it| it.can_lead && it.log_end.is_none())
    })
}

/// Runs unclean elections with the log reports received so far.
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
    Decision {
        records: elected.map(Record::PartitionChanged).collect(),
        ..Decision::new(Reply::Done).splittable()
    }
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
    let chosen = rank_candidates(context.image, log_reports, id, state)
        .first()
        .copied();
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
    let change = PartitionChangeBuilder::new(id, state, image, config).ranking(rank_candidates(
        image,
        log_reports,
        id,
        state,
    ));
    change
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
        let (id, state) = (change.partition, image.partition(change.partition)?);
        let is_unclean = change.recovery.unwrap_or(state.recovery) == LeaderRecovery::Recovering
            && !state.is_in_isr_or_elr(*leader);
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
        let is_active = image.brokers.get(&broker).is_some_and(|it| it.is_active());
        let can_lead = is_active && image.is_replica_online(state, broker);
        // A candidate's report from an earlier leader epoch may be outdated by truncation or new records. For a replica
        // that cannot lead, it is the last available.
        let oldest = state.leader_epoch.0 - i32::from(!can_lead);
        let report = log_reports
            .get(image, broker, id)
            .filter(|it| oldest <= it.leader_epoch.0);
        Candidate {
            broker,
            can_lead,
            is_in_isr_or_elr: state.is_in_isr_or_elr(broker),
            log_end: report.map(|it| it.log_end),
            high_watermark: report.map(|it| it.committed_end),
        }
    })
}

/// Returns the replicas that can lead, best log first. Ties keep the replica order, and replicas without a report come
/// last. Replicas that are behind an emptied log are left out.
fn rank_candidates(
    image: &Image,
    log_reports: &LogReports,
    id: PartitionId,
    state: &Partition,
) -> Vec<BrokerId> {
    let mut ranked: Vec<Candidate> = candidates(image, log_reports, id, state)
        .filter(|it| it.can_lead)
        .collect();
    let emptied = EmptiedEnd::new(ranked.iter().filter_map(|it| it.log_end.zip(it.high_watermark)));
    ranked.retain(|it| it.log_end.is_none_or(|log| !emptied.is_ahead_of(log, state)));
    if !mutants::is_selected(Mutant::UncleanTakesTheFirst) {
        ranked.sort_by_key(|it| Reverse(it.log_end));
    }
    if let Some(at) = ranked
        .iter()
        .position(|it| Some(it.broker) == state.last_known_leader)
    {
        let own = ranked[at].log_end;
        let rival = ranked.iter().position(|it| {
            it.log_end
                .zip(own)
                .is_some_and(|(other, own)| log_is_ahead(state, other, own))
        });
        ranked[..=rival.unwrap_or(at)].rotate_right(1);
    }
    ranked.into_iter().map(|it| it.broker).collect()
}

/// Returns true if the last known leader has lost records that another replica still has. A later epoch alone does not
/// prove that: a leader may commit old records without writing any of its own, while a replica keeps uncommitted
/// records of an epoch in between.
fn log_is_ahead(state: &Partition, other: LogEndPosition, own: LogEndPosition) -> bool {
    let is_of_last_leadership = other
        .last_epoch
        .is_some_and(|epoch| epoch.next() == state.leader_epoch);
    own < other && (is_of_last_leadership || own.last_epoch.is_none() || own.last_epoch == other.last_epoch)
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
