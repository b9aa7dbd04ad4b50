//! Unclean elections: of the replicas that can lead, the one with the best log does.
//!
//! Brokers say where their logs end as long as a partition has no leader. Must not: wait for them; the driver does.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, LogEndPosition, Partition};
use metadata::record::{LeaderChange, LeaderRecovery, PartitionChanged, Record};

use super::election::PartitionChange;
use crate::command::{Candidate, Reply, Survey};
use crate::decision::{Decision, View};
use crate::liveness::Logs;
use crate::mutants::{self, Mutant};
use crate::refusal::{PartitionName, Refusal};
use crate::rules::{ElectionRules, TopicRules, Unclean};
use crate::settings::Settings;

/// The partitions that wait for an unclean election, and may have one.
#[must_use]
pub fn open(image: &Image, settings: &Settings) -> Vec<PartitionId> {
    let mut rules = TopicRules::of(image, settings);
    let mut is_open = |id: PartitionId| {
        let (state, rules) = (image.partition(id)?, rules.election(image.topics.get(&id.topic)?));
        let may_be =
            rules.unclean == Unclean::Allowed || (state.elr.is_empty() && state.last_known_leader.is_some());
        may_be.then(|| election(image, &Logs::default(), id, rules))?
    };
    image
        .lookup()
        .leaderless()
        .filter(|id| is_open(*id).is_some())
        .collect()
}

/// Whether a partition has no leader, and a replica that could lead it has not said where its log ends.
#[must_use]
pub fn is_awaited(image: &Image, logs: &Logs, id: PartitionId) -> bool {
    let state = image.partition(id).filter(|state| state.leader.is_none());
    state.is_some_and(|state| candidates(image, logs, id, state).any(|it| it.can_lead && it.reach.is_none()))
}

/// Elects with what has been said.
#[must_use]
pub fn elect(view: &View<'_>, logs: &Logs, partitions: &[PartitionId]) -> Decision {
    let mut rules = TopicRules::of(view.image, view.settings);
    let elected = partitions.iter().filter_map(|id| {
        election(
            view.image,
            logs,
            *id,
            rules.election(view.image.topics.get(&id.topic)?),
        )
    });
    Decision {
        records: elected.map(Record::PartitionChanged).collect(),
        ..Decision::of(Reply::Done).splittable()
    }
}

/// Says what [`super::elect_leaders`] would do with a partition.
///
/// # Errors
/// When there is no such partition, or it has a leader.
pub fn preview(view: &View<'_>, logs: &Logs, name: &PartitionName) -> Result<Decision, Refusal> {
    let id = name.find(view.image)?;
    let state = view.image.partition(id).filter(|state| state.leader.is_none());
    let state = state.ok_or_else(|| Refusal::ElectionNotNeeded(name.clone()))?;
    let chosen = ranking(view.image, logs, id, state).first().copied();
    Ok(Decision::of(Reply::Surveyed(survey(
        view.image, logs, id, state, chosen,
    ))))
}

/// The change that gives a partition a leader, if the rules allow one.
pub(super) fn election(
    image: &Image,
    logs: &Logs,
    id: PartitionId,
    rules: ElectionRules,
) -> Option<PartitionChanged> {
    let state = image.partition(id)?;
    let change = PartitionChange::of(id, state, image, rules).ranking(ranking(image, logs, id, state));
    change
        .record()
        .filter(|record| matches!(record.leader, Some(LeaderChange::To(_))))
}

/// The unclean elections among records that were decided on `image`.
#[must_use]
pub fn unclean_among(image: &Image, logs: &Logs, records: &[Record]) -> Vec<Survey> {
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
        is_unclean.then(|| (id, survey(image, logs, id, state, Some(*leader))))
    });
    elections.collect::<BTreeMap<_, _>>().into_values().collect()
}

fn candidates<'a>(
    image: &'a Image,
    logs: &'a Logs,
    id: PartitionId,
    state: &'a Partition,
) -> impl Iterator<Item = Candidate> + 'a {
    state.replicas.iter().map(move |&broker| {
        let is_active = image.brokers.get(&broker).is_some_and(|it| it.is_active());
        let can_lead = is_active && image.is_replica_online(state, broker);
        // What a candidate said while somebody led may have been cut off or overtaken since. Of the others it is the last word.
        let oldest = state.leader_epoch.0 - i32::from(!can_lead);
        let report = logs
            .of(image, broker, id)
            .filter(|it| oldest <= it.leader_epoch.0);
        Candidate {
            broker,
            can_lead,
            has_everything: state.is_in_isr_or_elr(broker),
            reach: report.map(|it| it.log_end),
            committed_end: report.map(|it| it.committed_end),
        }
    })
}

/// Those that can lead, the best first; equals in the order of the replicas, and the silent ones last.
fn ranking(image: &Image, logs: &Logs, id: PartitionId, state: &Partition) -> Vec<BrokerId> {
    let mut ranked: Vec<Candidate> = candidates(image, logs, id, state)
        .filter(|it| it.can_lead)
        .collect();
    if !mutants::is_selected(Mutant::UncleanTakesTheFirst) {
        ranked.sort_by_key(|it| Reverse(it.reach));
    }
    if let Some(at) = ranked
        .iter()
        .position(|it| Some(it.broker) == state.last_known_leader)
    {
        let own = ranked[at].reach;
        let rival = ranked.iter().position(|it| {
            it.reach
                .zip(own)
                .is_some_and(|(other, own)| goes_beyond(state, other, own))
        });
        ranked[..=rival.unwrap_or(at)].rotate_right(1);
    }
    ranked.into_iter().map(|it| it.broker).collect()
}

/// Whether the last known leader has lost what another replica still has. A later epoch alone does not say so: a leader may commit
/// old records without writing one of its own, while a replica keeps what was never committed of an epoch between.
fn goes_beyond(state: &Partition, other: LogEndPosition, own: LogEndPosition) -> bool {
    let is_of_last_leadership = other
        .last_epoch
        .is_some_and(|epoch| epoch.next() == state.leader_epoch);
    own < other && (is_of_last_leadership || own.last_epoch.is_none() || own.last_epoch == other.last_epoch)
}

fn survey(
    image: &Image,
    logs: &Logs,
    id: PartitionId,
    state: &Partition,
    chosen: Option<BrokerId>,
) -> Survey {
    let topic = image.topics.get(&id.topic).map(|topic| topic.name.clone());
    Survey {
        id,
        name: PartitionName(topic.unwrap_or_default(), id.index.0),
        replicas: candidates(image, logs, id, state).collect(),
        chosen,
    }
}
