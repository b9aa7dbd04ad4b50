//! The encoding of a [`MirrorCommand`] between tools, brokers and controllers.

use bytes::Bytes;
use ids::LeaderEpoch;
use prost::{Message, Oneof};

use super::error::{DecodeError, check_size, malformed};
use super::messages;
use super::mirror::{
    FIELDS, Settings, Stale, Stop, decode_offsets, decode_settings, decode_stale, decode_state, decode_stop,
    encode_offsets, encode_settings, encode_stale, encode_state, encode_stop, encode_topic_id,
};
use super::security::{decode_acl, encode_acl};
use crate::mirror::{MirrorAction, MirrorCommand, MirrorState, Promotion, SourceChanges, SourceTopic};

#[derive(Clone, PartialEq, Message)]
struct Command {
    #[prost(string, tag = "1")]
    mirror: String,
    #[prost(string, tag = "2")]
    source_cluster_id: String,
    #[prost(oneof = "Action", tags = "3, 4, 5, 6, 7, 8, 10, 11")]
    action: Option<Action>,
    /// It accompanies `SetState`, so that an older release still promotes the mirror.
    #[prost(message, optional, tag = "9")]
    promotion: Option<PromotionDetails>,
}

#[derive(Clone, PartialEq, Oneof)]
enum Action {
    #[prost(message, tag = "3")]
    Create(Settings),
    #[prost(message, tag = "4")]
    Update(Settings),
    #[prost(uint32, tag = "5")]
    SetState(u32),
    /// True if the topics are deleted too.
    #[prost(bool, tag = "6")]
    Delete(bool),
    #[prost(message, tag = "7")]
    Follow(Changes),
    #[prost(message, tag = "8")]
    Stop(Stops),
    #[prost(message, tag = "10")]
    MarkStale(StaleMarks),
    #[prost(message, tag = "11")]
    Recopy(NamedPartitions),
}

#[derive(Clone, PartialEq, Message)]
struct PromotionDetails {
    #[prost(bool, tag = "1")]
    is_forced: bool,
    #[prost(message, repeated, tag = "2")]
    topics: Vec<TopicOffsets>,
}

#[derive(Clone, PartialEq, Message)]
struct TopicOffsets {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(sint64, repeated, tag = "2")]
    offsets: Vec<i64>,
}

#[derive(Clone, PartialEq, Message)]
struct StaleMarks {
    #[prost(message, repeated, tag = "1")]
    partitions: Vec<StaleMark>,
}

#[derive(Clone, PartialEq, Message)]
struct StaleMark {
    #[prost(message, required, tag = "1")]
    stale: Stale,
    #[prost(int32, tag = "2")]
    leader_epoch: i32,
}

#[derive(Clone, PartialEq, Message)]
struct NamedPartitions {
    #[prost(message, repeated, tag = "1")]
    partitions: Vec<NamedPartition>,
}

#[derive(Clone, PartialEq, Message)]
struct NamedPartition {
    #[prost(string, tag = "1")]
    topic: String,
    #[prost(int32, tag = "2")]
    index: i32,
}

#[derive(Clone, PartialEq, Message)]
struct Changes {
    #[prost(message, repeated, tag = "1")]
    topics: Vec<Topic>,
    #[prost(message, repeated, tag = "2")]
    added_acls: Vec<messages::Acl>,
    #[prost(message, repeated, tag = "3")]
    removed_acls: Vec<messages::Acl>,
}

#[derive(Clone, PartialEq, Message)]
struct Topic {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "bytes", optional, tag = "2")]
    id: Option<Bytes>,
    #[prost(int32, tag = "3")]
    partitions: i32,
    #[prost(int32, tag = "4")]
    replication_factor: i32,
    #[prost(message, repeated, tag = "5")]
    configs: Vec<Config>,
}

#[derive(Clone, PartialEq, Message)]
struct Config {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, optional, tag = "2")]
    value: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
struct Stops {
    #[prost(message, repeated, tag = "1")]
    partitions: Vec<LeaderStop>,
}

#[derive(Clone, PartialEq, Message)]
struct LeaderStop {
    #[prost(message, required, tag = "1")]
    stop: Stop,
    #[prost(int32, tag = "2")]
    leader_epoch: i32,
}

impl MirrorCommand {
    /// Encodes the command.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut promotion = None;
        let action = match &self.action {
            MirrorAction::Promote(details) => {
                promotion = Some(encode_promotion(details));
                Action::SetState(encode_state(MirrorState::Promoted))
            }
            MirrorAction::Recopy(named) => {
                let partitions = named
                    .iter()
                    .cloned()
                    .map(|(topic, index)| NamedPartition { topic, index });
                Action::Recopy(NamedPartitions {
                    partitions: partitions.collect(),
                })
            }
            MirrorAction::MarkStale(marks) => {
                let partitions = marks.iter().map(|(id, epoch, from)| StaleMark {
                    stale: encode_stale(*id, *from),
                    leader_epoch: epoch.0,
                });
                Action::MarkStale(StaleMarks {
                    partitions: partitions.collect(),
                })
            }
            MirrorAction::Create(settings) => Action::Create(encode_settings(settings)),
            MirrorAction::Update(settings) => Action::Update(encode_settings(settings)),
            MirrorAction::SetState(state) => Action::SetState(encode_state(*state)),
            MirrorAction::Delete { deletes_topics } => Action::Delete(*deletes_topics),
            MirrorAction::Follow(changes) => Action::Follow(encode_changes(changes)),
            MirrorAction::Stop(stops) => {
                let partitions = stops.iter().map(|(id, epoch, cause)| LeaderStop {
                    stop: encode_stop(*id, *cause),
                    leader_epoch: epoch.0,
                });
                Action::Stop(Stops {
                    partitions: partitions.collect(),
                })
            }
        };
        let command = Command {
            mirror: self.mirror.clone(),
            source_cluster_id: self.source_cluster_id.clone(),
            action: Some(action),
            promotion,
        };
        command.encode_to_vec().into()
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// The bytes are malformed or too long, or the action is unknown.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        check_size(bytes)?;
        let command = Command::decode(bytes).map_err(malformed)?;
        let action = match command.action.ok_or(FIELDS.invalid("action"))? {
            Action::Create(settings) => MirrorAction::Create(decode_settings(settings)),
            Action::Update(settings) => MirrorAction::Update(decode_settings(settings)),
            Action::SetState(state) => match (decode_state(state)?, command.promotion) {
                (MirrorState::Promoted, Some(details)) => MirrorAction::Promote(decode_promotion(details)),
                (state, _) => MirrorAction::SetState(state),
            },
            Action::Recopy(named) => {
                let partitions = named.partitions.into_iter();
                MirrorAction::Recopy(partitions.map(|named| (named.topic, named.index)).collect())
            }
            Action::MarkStale(marks) => {
                let decode = |mark: &StaleMark| {
                    decode_stale(&mark.stale).map(|(id, from)| (id, LeaderEpoch(mark.leader_epoch), from))
                };
                MirrorAction::MarkStale(marks.partitions.iter().map(decode).collect::<Result<_, _>>()?)
            }
            Action::Delete(deletes_topics) => MirrorAction::Delete { deletes_topics },
            Action::Follow(changes) => MirrorAction::Follow(decode_changes(changes)?),
            Action::Stop(stops) => {
                let decode = |stop: &LeaderStop| {
                    decode_stop(&stop.stop).map(|(id, cause)| (id, LeaderEpoch(stop.leader_epoch), cause))
                };
                MirrorAction::Stop(stops.partitions.iter().map(decode).collect::<Result<_, _>>()?)
            }
        };
        Ok(Self {
            mirror: command.mirror,
            source_cluster_id: command.source_cluster_id,
            action,
        })
    }
}

fn encode_promotion(promotion: &Promotion) -> PromotionDetails {
    let topics = promotion.offsets.iter().map(|(name, offsets)| TopicOffsets {
        name: name.clone(),
        offsets: encode_offsets(offsets),
    });
    PromotionDetails {
        is_forced: promotion.is_forced,
        topics: topics.collect(),
    }
}

fn decode_promotion(details: PromotionDetails) -> Promotion {
    let topics = details.topics.into_iter();
    Promotion {
        is_forced: details.is_forced,
        offsets: topics
            .map(|topic| (topic.name, decode_offsets(&topic.offsets)))
            .collect(),
    }
}

fn encode_changes(changes: &SourceChanges) -> Changes {
    let topic = |topic: &SourceTopic| Topic {
        name: topic.name.clone(),
        id: topic.id.map(encode_topic_id),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: topic
            .configs
            .iter()
            .cloned()
            .map(|(key, value)| Config { key, value })
            .collect(),
    };
    Changes {
        topics: changes.topics.iter().map(topic).collect(),
        added_acls: changes.added_acls.iter().map(encode_acl).collect(),
        removed_acls: changes.removed_acls.iter().map(encode_acl).collect(),
    }
}

fn decode_changes(changes: Changes) -> Result<SourceChanges, DecodeError> {
    let topic = |topic: Topic| {
        Ok(SourceTopic {
            name: topic.name,
            id: topic.id.map(|id| FIELDS.topic(&id)).transpose()?,
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic
                .configs
                .into_iter()
                .map(|config| (config.key, config.value))
                .collect(),
        })
    };
    let acls = |acls: Vec<messages::Acl>| {
        acls.into_iter()
            .map(|acl| decode_acl(FIELDS, acl))
            .collect::<Result<_, _>>()
    };
    Ok(SourceChanges {
        topics: changes
            .topics
            .into_iter()
            .map(topic)
            .collect::<Result<_, DecodeError>>()?,
        added_acls: acls(changes.added_acls)?,
        removed_acls: acls(changes.removed_acls)?,
    })
}

#[cfg(test)]
mod tests {
    use ids::{Offset, PartitionId, PartitionIndex, TopicId, Uuid};

    use super::*;
    use crate::mirror::{MirrorSettings, StopCause};

    fn commands() -> Vec<MirrorCommand> {
        let topic = TopicId(Uuid(77));
        let partition = PartitionId {
            topic,
            index: PartitionIndex(2),
        };
        let settings = MirrorSettings {
            include: Some("a.*".to_owned()),
            throttle: Some(5),
            known_brokers: vec![("kafka-2".to_owned(), 9092)],
            ..MirrorSettings::default()
        };
        let changes = SourceChanges {
            topics: vec![SourceTopic {
                id: Some(topic),
                configs: vec![("retention.ms".to_owned(), None)],
                ..SourceTopic::default()
            }],
            ..SourceChanges::default()
        };
        let actions = [
            MirrorAction::Create(settings.clone()),
            MirrorAction::Update(settings),
            MirrorAction::SetState(MirrorState::Running),
            MirrorAction::Delete {
                deletes_topics: false,
            },
            MirrorAction::Follow(changes),
            MirrorAction::Promote(Promotion {
                is_forced: true,
                offsets: [("orders".to_owned(), vec![Some(Offset(0)), None])].into(),
            }),
            MirrorAction::Recopy(vec![("orders".to_owned(), 2)]),
            MirrorAction::MarkStale(vec![(partition, LeaderEpoch(3), Offset(9))]),
            MirrorAction::Stop(vec![(
                partition,
                LeaderEpoch(3),
                StopCause::MissedMarker(Offset(0)),
            )]),
        ];
        let command = |action| MirrorCommand {
            mirror: "kafka".to_owned(),
            source_cluster_id: "id".to_owned(),
            action,
        };
        actions.map(command).into()
    }

    #[test]
    fn every_action_survives_encoding() {
        for command in commands() {
            assert_eq!(MirrorCommand::decode(&command.encode()), Ok(command));
        }
    }

    proptest::proptest! {
        #[test]
        fn a_damaged_command_is_rejected_or_decodes_to_a_valid_one(which in 0_usize..9, at in 0_usize..64, flip in 1_u8..=255) {
            let mut bytes = commands()[which].encode().to_vec();
            let at = at % bytes.len();
            bytes[at] ^= flip;
            if let Ok(command) = MirrorCommand::decode(&bytes) {
                assert_eq!(MirrorCommand::decode(&command.encode()), Ok(command));
            }
        }
    }
}
