//! Other replicas for partitions that exist: begun and cancelled here (R3.60, R3.61, R3.63, R3.64).
//!
//! Must not: end one. Whichever change finds the new replicas in sync does, in [`crate::leaders::election`].

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::access::Operation;
use metadata::image::{Image, Partition};
use metadata::record::{LeaderChange, PartitionChanged, Record};

use crate::command::{Reassign, Reassignment, Reply};
use crate::decision::{Decision, View};
use crate::directories::Directories;
use crate::leaders::election::PartitionChange;
use crate::refusal::{PartitionName, Refusal};
use crate::rules::{ElectionRules, TopicRules, UNCLEAN_KEY, Unclean};
use crate::time::in_time;
use crate::topics::replicas::unfit;

/// Begins and cancels reassignments.
///
/// # Errors
/// When whoever asks may not alter the cluster, or the time was over before it began (R0.4). Refusals of single partitions are
/// in the reply.
pub fn alter(view: &View<'_>, command: &Reassign) -> Result<Decision, Refusal> {
    view.expect_on_cluster(Operation::Alter)?;
    in_time(command.timeout_ms)?;
    let mut judge = Judge {
        after: view.image.clone(),
        rules: TopicRules::of(view.image, view.settings),
        directories: Directories::of(view.image),
        keep_replication_factor: command.keep_replication_factor,
        records: Vec::new(),
    };
    let refusals = command
        .partitions
        .iter()
        .map(|wish| judge.take(wish).err())
        .collect();
    Ok(Decision {
        records: judge.records,
        ..Decision::of(Reply::Reassigned(refusals))
    })
}

struct Judge<'a> {
    /// A partition named twice is judged on what its first wish made of it.
    after: Image,
    rules: TopicRules<'a>,
    directories: Directories<'a>,
    keep_replication_factor: bool,
    records: Vec<Record>,
}

impl Judge<'_> {
    fn take(&mut self, wish: &Reassignment) -> Result<(), Refusal> {
        let unknown = || Refusal::UnknownTopic {
            name: wish.topic.clone(),
        };
        let topic = self.after.topic_by_name(&wish.topic).ok_or_else(unknown)?;
        let id = PartitionId {
            topic: topic.id,
            index: PartitionIndex(wish.partition),
        };
        let named = || PartitionName(wish.topic.clone(), wish.partition);
        let held = topic
            .partitions
            .get(&id.index)
            .ok_or_else(|| Refusal::UnknownPartition(named()))?;
        let rules = self.rules.election(topic);
        let changed = match &wish.target {
            None if !held.is_reassigning() => return Err(Refusal::NoReassignmentInProgress(named())),
            None => cancel(id, held, &self.after, rules)?,
            Some(target) => {
                self.expect_fit(held, target)?;
                // An empty replica must not be elected for having been named.
                let unclean = Unclean::Forbidden;
                PartitionChange::of(id, held, &self.after, ElectionRules { unclean, ..rules })
                    .towards(target, |broker| self.directories.for_new(broker))
                    .record()
            }
        };
        if let Some(record) = changed.map(Record::PartitionChanged) {
            self.after
                .replay(&record)
                .expect("what was decided on an image replays on it");
            self.records.push(record);
        }
        Ok(())
    }

    fn expect_fit(&self, held: &Partition, target: &[BrokerId]) -> Result<(), Refusal> {
        if let Some(why) = unfit(&self.after, target, &held.replicas) {
            return Err(Refusal::InvalidReplicaAssignment(why));
        }
        let factor = held.replicas.len() - held.removing_replicas.len();
        if self.keep_replication_factor && target.len() != factor {
            return Err(Refusal::InvalidReplicationFactor {
                given: i32::try_from(target.len()).unwrap_or(i32::MAX),
                reason: format!("the request asks that it stays {factor}"),
            });
        }
        Ok(())
    }
}

fn cancel(
    id: PartitionId,
    held: &Partition,
    image: &Image,
    rules: ElectionRules,
) -> Result<Option<PartitionChanged>, Refusal> {
    // Those that would stay are followers still, and have said nothing of their logs.
    let change = PartitionChange::of(id, held, image, rules).ranking(held.replicas.clone());
    let changed = change.cancelled().record();
    let elects = matches!(
        changed.as_ref().and_then(|it| it.leader),
        Some(LeaderChange::To(_))
    );
    if held.isr.iter().any(|id| !held.adding_replicas.contains(id))
        || (rules.unclean == Unclean::Allowed && elects)
    {
        return Ok(changed);
    }
    Err(Refusal::InvalidReplicaAssignment(format!(
        "none of the replicas that would stay is in sync; wait until one is, or give up what they lack with {UNCLEAN_KEY}"
    )))
}
