//! Commands that create, delete and grow topics, and their results.

use ids::{BrokerId, TopicId};

use crate::refusal::Refusal;

/// A request to create topics. Each succeeds or fails independently, and all go into one batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopics {
    pub topics: Vec<NewTopic>,
    /// Validate the request without applying it (R2.9).
    pub validate_only: bool,
    /// A timeout of zero or less is rejected (R0.4).
    pub timeout_ms: i32,
    /// Reject changes beyond the mutation quota, instead of applying them and throttling afterwards (R2.51).
    pub strict_quota: bool,
    /// The seed for topic IDs and replica placement.
    pub entropy: u128,
}

/// One topic to create.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    pub name: String,
    /// `None` means `num.partitions`.
    pub partitions: Option<i32>,
    /// `None` means `default.replication.factor`.
    pub replication_factor: Option<i32>,
    /// A manual assignment. It cannot be combined with `partitions` or `replication_factor`.
    pub assignments: Vec<ReplicaAssignment>,
    /// Unvalidated overrides. If a key appears twice, the last value wins.
    pub configs: Vec<(String, Option<String>)>,
}

/// The manual replica assignment of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaAssignment {
    pub partition: i32,
    /// The preferred leader comes first.
    pub replicas: Vec<BrokerId>,
}

/// The result for one topic of a create request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopicResult {
    pub name: String,
    pub result: Result<CreatedTopic, Refusal>,
}

/// A topic that was created, or with `validate_only` would have been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    pub topic: TopicId,
    pub partitions: i32,
    pub replication_factor: i32,
}

/// A request to delete topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTopics {
    pub topics: Vec<TopicRef>,
    /// A timeout of zero or less is rejected (R0.4).
    pub timeout_ms: i32,
    /// Reject changes beyond the mutation quota, instead of applying them and throttling afterwards (R2.51).
    pub strict_quota: bool,
}

/// A topic by name or by id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicRef {
    Name(String),
    Id(TopicId),
}

/// The result for one topic of a delete request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTopicResult {
    /// The name, if the request had it or the topic was found.
    pub name: Option<String>,
    /// The ID, if the request had it or the topic was found.
    pub topic: Option<TopicId>,
    pub refusal: Option<Refusal>,
}

/// A request to add partitions. Each topic succeeds or fails independently, and all go into one batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePartitions {
    pub topics: Vec<NewPartitions>,
    /// Validate the request without applying it.
    pub validate_only: bool,
    /// A timeout of zero or less is rejected (R0.4).
    pub timeout_ms: i32,
    /// Reject changes beyond the mutation quota, instead of applying them and throttling afterwards (R2.51).
    pub strict_quota: bool,
    /// The seed for replica placement.
    pub entropy: u128,
}

/// The new partition count of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewPartitions {
    pub name: String,
    /// The total count, including existing partitions.
    pub count: i32,
    /// A manual assignment for each new partition. An empty list also counts as manual (R2.30).
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// The result for one topic of a request to add partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePartitionsOutcome {
    pub name: String,
    pub refusal: Option<Refusal>,
}
