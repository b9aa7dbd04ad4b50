//! Applies what brokers have found at the source of a mirror: its topics, configs and ACLs, and partitions that must stop.

use ids::{LeaderEpoch, Offset, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::{Image, Topic};
use metadata::mirror::{MirrorChange, MirrorState, SourceChanges, SourceTopic, StopCause};
use metadata::record::{ConfigResource, Record};

use crate::command::{
    AlterConfigs, ConfigAlteration, ConfigChange, ConfigOperation, CreatePartitions, CreateTopics,
    NewPartitions, NewTopic, Reply,
};
use crate::configs::alter_configs;
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;
use crate::topics::{create_partitions, create_topics};

/// Applies the changes in one batch, so that no topic exists without its ACLs or is ever writable. Each topic succeeds or
/// fails on its own.
pub(super) fn apply(
    context: &DecisionContext<'_>,
    name: &str,
    changes: &SourceChanges,
    entropy: u128,
) -> Result<Decision, Refusal> {
    let image = context.image;
    if image.mirrors.by_name[name].state != MirrorState::Running {
        return Err(Refusal::InvalidRequest(format!("mirror {name} is not running")));
    }
    let mut follower = Follower {
        context,
        name,
        entropy,
        records: acl_records(image, name, changes),
        failures: Vec::new(),
    };
    let mut new = Vec::new();
    let mut existing = Vec::new();
    for source in &changes.topics {
        match image.topic_by_name(&source.name) {
            None => new.push(source),
            Some(local) if follower.is_copy_of(local, source) => existing.push((local.as_ref(), source)),
            // The broker reports the conflict when its image shows this topic.
            Some(_) => {}
        }
    }
    follower.create_topics(&new)?;
    follower.add_partitions(&existing)?;
    follower.alter_configs(&existing)?;
    let decision = Decision::with_records(follower.records, Reply::MirrorFollowed(follower.failures));
    Ok(decision.with_reason(format!("mirror {name} follows its source")))
}

/// Stops partitions.
pub(super) fn stop(
    image: &Image,
    name: &str,
    partitions: &[(PartitionId, LeaderEpoch, StopCause)],
) -> Decision {
    let mut records = Vec::new();
    for (id, epoch, cause) in partitions {
        if is_current_leader(image, name, *id, *epoch) && !image.mirrors.stopped.contains_key(id) {
            records.push(record(name, MirrorChange::PartitionStopped(*id, *cause)));
        }
    }
    Decision::with_records(records, Reply::Done)
}

/// Records that partitions may have missed tombstones.
pub(super) fn mark_stale(
    image: &Image,
    name: &str,
    partitions: &[(PartitionId, LeaderEpoch, Offset)],
) -> Decision {
    let mut records = Vec::new();
    for (id, epoch, from) in partitions {
        if is_current_leader(image, name, *id, *epoch) && !image.mirrors.stale.contains_key(id) {
            records.push(record(name, MirrorChange::PartitionStale(*id, *from)));
        }
    }
    Decision::with_records(records, Reply::Done)
}

/// A deposed leader is ignored, because the records that it compared may never have been committed.
fn is_current_leader(image: &Image, name: &str, id: PartitionId, epoch: LeaderEpoch) -> bool {
    let is_owner = image
        .mirrors
        .owner_of(id.topic)
        .is_some_and(|(owner, _)| owner == name);
    is_owner
        && image
            .partition(id)
            .is_some_and(|state| state.leader_epoch == epoch)
}

/// A mirror removes only the ACLs that it has added, and never takes over one that an operator has created.
fn acl_records(image: &Image, name: &str, changes: &SourceChanges) -> Vec<Record> {
    let mut acls = image.security.acls.clone();
    let mut records = Vec::new();
    if !image.mirrors.by_name[name].settings.copies_acls {
        return records;
    }
    for acl in &changes.removed_acls {
        if image.mirrors.acls.get(acl).is_some_and(|owner| owner == name) {
            if acls.remove(acl) {
                records.push(Record::AclRemoved(acl.clone()));
            }
            records.push(record(name, MirrorChange::AclRemoved(acl.clone())));
        }
    }
    for acl in &changes.added_acls {
        if acls.insert(acl.clone()) {
            records.push(Record::AclAdded(acl.clone()));
            records.push(record(name, MirrorChange::AclAdded(acl.clone())));
        }
    }
    records
}

fn record(name: &str, change: MirrorChange) -> Record {
    Record::MirrorChanged(name.to_owned(), change)
}

/// Collects the results of the ordinary topic commands.
struct Follower<'a> {
    context: &'a DecisionContext<'a>,
    name: &'a str,
    entropy: u128,
    records: Vec<Record>,
    failures: Vec<(String, Refusal)>,
}

impl Follower<'_> {
    fn is_copy_of(&self, local: &Topic, source: &SourceTopic) -> bool {
        let origin = self.context.image.mirrors.topics.get(&local.id);
        origin.is_some_and(|origin| {
            origin.mirror == self.name && origin.source_id.is_none_or(|id| Some(id) == source.id)
        })
    }

    fn take_reply(&mut self, decision: Decision) -> Reply {
        self.records.extend(decision.records);
        decision.reply
    }

    fn create_topics(&mut self, new: &[&SourceTopic]) -> Result<(), Refusal> {
        let topics = new.iter().map(|source| NewTopic {
            name: source.name.clone(),
            partitions: Some(source.partitions),
            replication_factor: Some(self.replication_factor(source)),
            assignments: Vec::new(),
            configs: source.configs.clone(),
        });
        let request = CreateTopics {
            topics: topics.collect(),
            validate_only: false,
            timeout_ms: i32::MAX,
            strict_quota: false,
            entropy: self.entropy,
        };
        let Reply::TopicsCreated(results) = self.take_reply(create_topics::create(self.context, &request)?)
        else {
            unreachable!("brokers have no mutation quota");
        };
        let created_ms = RequiredLevel::FOR_MIRROR_HISTORY
            .is_met(self.context.image)
            .then_some(self.context.wall_time_ms);
        for created in results {
            let source_id = new
                .iter()
                .find(|source| source.name == created.name)
                .and_then(|source| source.id);
            match created.result {
                Ok(added) => self.records.push(record(
                    self.name,
                    MirrorChange::TopicAdded {
                        topic: added.topic,
                        source_id,
                        created_ms,
                    },
                )),
                Err(refusal) => self.failures.push((created.name, refusal)),
            }
        }
        Ok(())
    }

    /// Fenced brokers count, so that an outage does not lower the replication factor.
    fn replication_factor(&self, source: &SourceTopic) -> i32 {
        let image = self.context.image;
        let default = self.context.settings.topics.replication_factor;
        let brokers = image
            .brokers
            .values()
            .filter(|broker| !broker.is_ephemeral)
            .count();
        let possible = i32::try_from(brokers).unwrap_or(i32::MAX).max(1);
        let configured = image.mirrors.by_name[self.name].settings.replication_factor;
        configured.unwrap_or(source.replication_factor.max(default.into()).min(possible))
    }

    fn add_partitions(&mut self, existing: &[(&Topic, &SourceTopic)]) -> Result<(), Refusal> {
        let grown = existing.iter().filter(|(local, source)| {
            usize::try_from(source.partitions).is_ok_and(|count| local.partitions.len() < count)
        });
        let topics = grown.map(|(_, source)| NewPartitions {
            name: source.name.clone(),
            count: source.partitions,
            assignments: None,
        });
        let request = CreatePartitions {
            topics: topics.collect(),
            validate_only: false,
            timeout_ms: i32::MAX,
            strict_quota: false,
            entropy: self.entropy,
        };
        // The topics of this batch count towards the total partitions of a policy.
        let mut image = self.context.image.clone();
        image
            .replay_all(&self.records)
            .map_err(|error| Refusal::DecisionFailed(error.to_string()))?;
        let context = DecisionContext {
            image: &image,
            ..*self.context
        };
        if let Reply::PartitionsCreated(results) =
            self.take_reply(create_partitions::create(&context, &request)?)
        {
            self.failures.extend(
                results
                    .into_iter()
                    .filter_map(|result| Some((result.name, result.refusal?))),
            );
        }
        Ok(())
    }

    fn alter_configs(&mut self, existing: &[(&Topic, &SourceTopic)]) -> Result<(), Refusal> {
        let operation = |(key, value): &(String, Option<String>)| {
            (
                key.clone(),
                value
                    .clone()
                    .map_or(ConfigOperation::Delete, ConfigOperation::Set),
            )
        };
        let resources = existing.iter().map(|(_, source)| ConfigAlteration {
            resource: ConfigResource::Topic(source.name.clone()),
            change: ConfigChange::Incremental(source.configs.iter().map(operation).collect()),
        });
        let request = AlterConfigs {
            controllers: [].into(),
            resources: resources.collect(),
            validate_only: false,
        };
        if let Reply::ConfigsAltered(results) = self.take_reply(alter_configs::alter(self.context, &request)?)
        {
            let named = existing.iter().zip(results);
            self.failures
                .extend(named.filter_map(|((_, source), refusal)| Some((source.name.clone(), refusal?))));
        }
        Ok(())
    }
}
