//! What can be asked about topics, and what became of each.

use ids::{BrokerId, TopicId};

use crate::refusal::Refusal;

/// Topics to be created: each for itself, all in one batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopics {
    /// The topics.
    pub topics: Vec<NewTopic>,
    /// Check everything, write nothing (R2.9).
    pub validate_only: bool,
    /// Zero or less is refused (R0.4).
    pub timeout_ms: i32,
    /// What is beyond the quota is refused, instead of carried out and paid for later (R2.51).
    pub strict_quota: bool,
    /// Random bits, from which topic ids and placements are drawn.
    pub entropy: u128,
}

/// One topic to be created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name, as given.
    pub name: String,
    /// How many partitions; `None` is `num.partitions`.
    pub partitions: Option<i32>,
    /// How many replicas; `None` is `default.replication.factor`.
    pub replication_factor: Option<i32>,
    /// Replicas by hand; goes with neither of the two above.
    pub assignments: Vec<ReplicaAssignment>,
    /// Configuration as given; a key given twice has its last value.
    pub configs: Vec<(String, Option<String>)>,
}

/// The replicas of one partition, by hand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaAssignment {
    /// Which partition, as given.
    pub partition: i32,
    /// Its replicas, preferred leader first.
    pub replicas: Vec<BrokerId>,
}

/// What became of one topic to be created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopicResult {
    /// The name, as given.
    pub name: String,
    /// What was made, or why not.
    pub result: Result<CreatedTopic, Refusal>,
}

/// A topic that was created, or with `validate_only` would have been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    /// Its identity.
    pub topic: TopicId,
    /// How many partitions.
    pub partitions: i32,
    /// How many replicas of each.
    pub replication_factor: i32,
}

/// Topics to be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTopics {
    /// The topics.
    pub topics: Vec<TopicRef>,
    /// Zero or less is refused (R0.4).
    pub timeout_ms: i32,
    /// What is beyond the quota is refused, instead of carried out and paid for later (R2.51).
    pub strict_quota: bool,
}

/// A topic by name or by id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicRef {
    /// By name.
    Name(String),
    /// By id.
    Id(TopicId),
}

/// What became of one topic to be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTopicResult {
    /// Its name, if it was given or found.
    pub name: Option<String>,
    /// Its id, if it was given or found.
    pub topic: Option<TopicId>,
    pub refusal: Option<Refusal>,
}

/// More partitions for topics: each for itself, all in one batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePartitions {
    /// The topics.
    pub topics: Vec<NewPartitions>,
    /// Check everything, write nothing.
    pub validate_only: bool,
    /// Zero or less is refused (R0.4).
    pub timeout_ms: i32,
    /// What is beyond the quota is refused, instead of carried out and paid for later (R2.51).
    pub strict_quota: bool,
    /// Random bits, from which placements are drawn.
    pub entropy: u128,
}

/// One topic that is to have more partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewPartitions {
    /// Its name, as given.
    pub name: String,
    /// How many it is to have, those that it has included.
    pub count: i32,
    /// The replicas of each new partition, by hand; an empty list is by hand as well (R2.30).
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// What became of one topic that was to have more partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePartitionsOutcome {
    /// The name, as given.
    pub name: String,
    pub refusal: Option<Refusal>,
}
