//! Finds and creates the topic `_schemas`.
//!
//! The first write creates it, and not the start of a broker, so that a mirror can still bring the topic of another cluster.

use std::time::Duration;

use broker_state::Node;
use broker_topics::auto_create::TopicCreator;
use broker_topics::new_topics;
use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::internal_topics::{InternalTopic, SCHEMAS_TOPIC};
use schema_registry::{ApiError, ErrorKind};

const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

/// The only partition of the topic.
#[derive(Clone, Copy, Debug)]
pub struct SchemasTopic {
    pub partition: PartitionId,
    pub leader: Option<BrokerId>,
}

impl SchemasTopic {
    /// Returns `None` if the topic does not exist.
    ///
    /// # Errors
    /// It has several partitions, so its records have no order.
    pub fn find(image: &Image) -> Result<Option<SchemasTopic>, ApiError> {
        let Some(topic) = image.topic_by_name(SCHEMAS_TOPIC) else {
            return Ok(None);
        };
        let index = PartitionIndex(0);
        match topic.partitions.get(&index) {
            Some(state) if topic.partitions.len() == 1 => Ok(Some(SchemasTopic { partition: PartitionId { topic: topic.id, index }, leader: state.leader })),
            _ => Err(ErrorKind::Store.because(format!(
                "the topic {SCHEMAS_TOPIC} has {} partitions, and a schema registry needs exactly one; if it has no schemas, delete it",
                topic.partitions.len()
            ))),
        }
    }

    /// Returns the leader.
    ///
    /// # Errors
    /// There is none.
    pub fn require_leader(&self) -> Result<BrokerId, ApiError> {
        self.leader.ok_or_else(|| {
            ErrorKind::NoLeader.because(format!(
                "the topic {SCHEMAS_TOPIC} has no leader; run `millrace status`"
            ))
        })
    }
}

/// Checks that the cluster lets the registry write.
///
/// # Errors
/// The feature level is too low, or a mirror owns the topic.
pub fn check_writable(image: &Image) -> Result<(), ApiError> {
    let mirror = image
        .topic_by_name(SCHEMAS_TOPIC)
        .and_then(|topic| image.mirrors.owner_of(topic.id));
    if let Some((mirror, _)) = mirror {
        return Err(ErrorKind::NotPermitted.because(format!(
            "the registry is read-only, because {SCHEMAS_TOPIC} belongs to the mirror {mirror}; write to its source, or run `millrace mirror promote`"
        )));
    }
    check_feature_level(image)
}

/// Checks that every node protects the topic.
///
/// # Errors
/// The feature level is too low.
pub fn check_feature_level(image: &Image) -> Result<(), ApiError> {
    let RequiredLevel { feature, level, .. } = RequiredLevel::FOR_SCHEMAS;
    if RequiredLevel::FOR_SCHEMAS.is_met(image) {
        return Ok(());
    }
    Err(ErrorKind::NotPermitted.because(format!(
        "the registry is read-only until you run `millrace features upgrade --feature {feature}={level}`"
    )))
}

/// Asks the controller for the topic, which has the replicas of the offsets topic. It may not exist yet on return.
///
/// # Errors
/// A mirror is about to create it, or the controller rejects it.
pub async fn create(node: &Node, creator: &TopicCreator) -> Result<(), ApiError> {
    if creator.is_reserved(SCHEMAS_TOPIC).await {
        return Err(ErrorKind::NotPermitted.because(format!(
            "the registry is read-only, because a mirror is about to copy {SCHEMAS_TOPIC}"
        )));
    }
    let created = new_topics::create_internal(node, InternalTopic::Schemas, CONTROLLER_TIMEOUT).await;
    created.map_err(|reason| ErrorKind::Store.because(reason))
}
