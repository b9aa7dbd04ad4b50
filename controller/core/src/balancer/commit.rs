//! Turns the balancer's steps into records. A step whose partition has changed since its plan is skipped.

use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::balancer::BalancerMove;
use metadata::diskless::handover_records;
use metadata::image::{Image, Partition};
use metadata::load_report::LoadReport;
use metadata::record::Record;

use super::model::is_in_service;
use crate::command::{BalancerAction, BalancerStep, Reply};
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::directories::DirectoryAssigner;
use crate::diskless::handovers;
use crate::election_config::{ElectionConfig, ElectionConfigCache, UncleanPolicy};
use crate::leaders::election::{Election, PartitionChangeBuilder};
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Replies to a load report, which the driver keeps.
pub(crate) fn acknowledge(context: &DecisionContext<'_>, report: &LoadReport) -> Result<Decision, Refusal> {
    check_broker_epoch(context.image, report.broker, report.epoch)?;
    let settings = config::balancer_settings(context.image, &context.settings.node);
    Ok(Decision::new(Reply::LoadReported(settings)))
}

/// The decision is atomic, so that no reassignment is committed without its owner and throttle.
pub(crate) fn apply(context: &DecisionContext<'_>, steps: &[BalancerStep]) -> Decision {
    let image = context.image;
    let mut configs = ElectionConfigCache::new(image, context.settings);
    let mut directories = DirectoryAssigner::new(image);
    let mut decision = Decision::new(Reply::Done);
    for step in steps {
        let id = step.partition;
        let Some(state) = image.partition(id) else {
            continue;
        };
        if state.leader.is_none()
            || (state.epoch != step.epoch && !mutants::is_selected(Mutant::BalancerTrustsItsPlan))
        {
            continue;
        }
        let config = ElectionConfig {
            unclean: UncleanPolicy::Forbidden,
            ..configs.for_topic(&image.topics[&id.topic])
        };
        let change = Change {
            image,
            id,
            state,
            builder: PartitionChangeBuilder::new(id, state, image, config),
        };
        let records = match (step.action, image.balancer_moves.get(&id).copied()) {
            (BalancerAction::Start(planned), None) if is_in_service(image, planned.to) => {
                change.start(planned, &mut directories)
            }
            (BalancerAction::Elect(leader), None) if is_in_service(image, leader) => change.elect(leader),
            (BalancerAction::Cancel, Some(running)) => change.cancel(running),
            (BalancerAction::Throttle(throttle), Some(running)) => Some(vec![Record::BalancerMoveSet(
                id,
                Some(BalancerMove { throttle, ..running }),
            )]),
            _ => None,
        };
        decision.records.extend(records.into_iter().flatten());
    }
    decision
}

struct Change<'a> {
    image: &'a Image,
    id: PartitionId,
    state: &'a Partition,
    builder: PartitionChangeBuilder<'a>,
}

impl Change<'_> {
    fn start(
        self,
        mut planned: BalancerMove,
        directories: &mut DirectoryAssigner<'_>,
    ) -> Option<Vec<Record>> {
        if planned.directory == DirectoryId::UNASSIGNED {
            planned.directory = directories.assign(planned.to);
        }
        let owner = Record::BalancerMoveSet(self.id, Some(planned));
        if planned.is_local() {
            return Some(vec![owner]);
        }
        let mut target = self.state.replicas.clone();
        target[self.position(planned.from)?] = planned.to;
        let change = self
            .builder
            .with_target_replicas(&target, |_| planned.directory)
            .build()?;
        Some(vec![Record::PartitionChanged(change), owner])
    }

    /// Reorders the replicas, because a preferred leader election would otherwise undo the move.
    fn elect(self, leader: BrokerId) -> Option<Vec<Record>> {
        if self.image.is_diskless(self.id.topic) {
            if self.image.wal.running_handover(self.id).is_some() {
                return None;
            }
            let handover = handovers::request(self.image, self.id, leader)?;
            return Some(handover_records([(self.id, Some(handover))]));
        }
        let mut target = self.state.replicas.clone();
        target.swap(0, self.position(leader)?);
        let reordered = self
            .builder
            .with_target_replicas(&target, |_| DirectoryId::UNASSIGNED);
        Some(vec![Record::PartitionChanged(
            reordered.with_election(Election::Preferred).build()?,
        )])
    }

    fn cancel(self, running: BalancerMove) -> Option<Vec<Record>> {
        if running.is_local() {
            return Some(vec![Record::BalancerMoveSet(self.id, None)]);
        }
        if self.builder.needs_added_copies() {
            return None;
        }
        let position = self.position(running.to)?;
        let mut change = self.builder.cancel_reassignment().build()?;
        // A reassignment lists the replica that it removes last. That one may have been the preferred leader.
        change.replicas.as_mut()?[position..].rotate_right(1);
        change.directories.as_mut()?[position..].rotate_right(1);
        Some(vec![Record::PartitionChanged(change)])
    }

    fn position(&self, broker: BrokerId) -> Option<usize> {
        self.state.replicas.iter().position(|replica| *replica == broker)
    }
}
