//! A member of a consumer group: chooses the rebalance protocol, and fetches and commits offsets in either.

mod classic;
mod consumer;
pub mod link;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use metadata::feature::GROUP_VERSION;
use wire::messages::OffsetCommitRequest;
use wire::{ApiKey, ErrorCode};

pub use link::HeartbeatOutcome;

use cli_client::describe::api_versions_request;
use cli_client::errors::check_error;
use cli_client::group_offsets::{self, MAX_TOPIC_NAME_VERSION};
use cli_client::{Cluster, TopicLeaders, coordinator};
use cli_io::error::CliError;

use super::args::{ConsumeArgs, GroupProtocol};
use super::timeout::ReadTimeout;
use classic::ClassicMember;
use consumer::{ConsumerMember, JoinOutcome, StartWith};
use link::{COMMITTING, CoordinatorLink, JOINING, TopicAssignment};

/// The heartbeat interval of the classic protocol, well below the session timeout of 45 s.
const CLASSIC_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);

const UNSUPPORTED_HINT: &str = "the consumer protocol needs group.version 1 (see `millrace features describe`), and a \
 group.consumer.migration.policy that lets a classic group upgrade; otherwise use --group-protocol classic";

/// Offsets by topic and partition.
pub type TopicOffsets = BTreeMap<String, BTreeMap<i32, i64>>;

/// A consumer group member.
#[doc(alias = "ConsumerCoordinator")]
pub struct GroupMember {
    link: CoordinatorLink,
    requested: GroupProtocol,
    membership: Membership,
}

enum Membership {
    Classic(ClassicMember),
    Consumer(ConsumerMember),
}

impl GroupMember {
    /// Creates a member that subscribes to these topics and has not joined yet.
    ///
    /// # Errors
    /// Fails if no broker responds.
    pub async fn new(
        mut cluster: Cluster,
        group: &str,
        topics: &[TopicLeaders],
        args: &ConsumeArgs,
        read_timeout: Rc<ReadTimeout>,
    ) -> Result<Self, CliError> {
        let start_with = if args.stops_at_end() {
            StartWith::WholeTarget
        } else {
            StartWith::AnyPartition
        };
        let uses_consumer_protocol = match args.group_protocol {
            GroupProtocol::Auto => has_consumer_protocol(&mut cluster).await?,
            GroupProtocol::Classic => false,
            GroupProtocol::Consumer => true,
        };
        Ok(Self {
            link: CoordinatorLink::new(cluster, group, topics, read_timeout),
            requested: args.group_protocol,
            membership: if uses_consumer_protocol {
                Membership::Consumer(ConsumerMember::new(start_with))
            } else {
                Membership::Classic(ClassicMember::new())
            },
        })
    }

    fn id(&self) -> &str {
        match &self.membership {
            Membership::Classic(member) => &member.id,
            Membership::Consumer(member) => &member.id,
        }
    }

    /// Prints the partitions of this member.
    pub fn report_assignment(&self, assignment: &TopicAssignment) {
        self.link.report_assignment(self.id(), assignment);
    }

    /// Returns the time from the last heartbeat to the next.
    pub const fn heartbeat_delay(&self) -> Duration {
        match &self.membership {
            Membership::Classic(_) => CLASSIC_HEARTBEAT_INTERVAL,
            Membership::Consumer(member) => member.heartbeat_delay,
        }
    }

    /// Forgets the membership, so that the next join is as a new member.
    pub fn reset(&mut self) {
        match &mut self.membership {
            Membership::Classic(member) => *member = ClassicMember::new(),
            Membership::Consumer(member) => member.reset(),
        }
    }

    /// Joins the group and returns the partitions assigned to this member. Other members may then take over its
    /// previous partitions, so the caller must have stopped reading and have committed.
    ///
    /// # Errors
    /// Fails if the group rejects the member or the coordinator cannot be found.
    pub async fn join(&mut self) -> Result<TopicAssignment, CliError> {
        loop {
            let joined = match &mut self.membership {
                Membership::Classic(member) => return member.join(&mut self.link).await,
                Membership::Consumer(member) => member.join(&mut self.link).await?,
            };
            match joined {
                JoinOutcome::Assigned(partitions) => return Ok(partitions),
                JoinOutcome::Unsupported(_) if self.requested == GroupProtocol::Auto => {
                    self.membership = Membership::Classic(ClassicMember::new());
                }
                JoinOutcome::Unsupported(reason) => {
                    return Err(CliError::Failed(format!("{reason}\n{UNSUPPORTED_HINT}")));
                }
            }
        }
    }

    /// Sends a heartbeat.
    ///
    /// # Errors
    /// Fails if the group rejects it.
    pub async fn heartbeat(&mut self) -> Result<HeartbeatOutcome, CliError> {
        match &mut self.membership {
            Membership::Classic(member) => member.heartbeat(&mut self.link).await,
            Membership::Consumer(member) => member.heartbeat(&mut self.link).await,
        }
    }

    /// Leaves the group. Failures are ignored.
    pub async fn leave(&mut self) {
        match &mut self.membership {
            Membership::Classic(member) => member.leave(&mut self.link).await,
            Membership::Consumer(member) => member.leave(&mut self.link).await,
        }
    }

    /// Returns the committed offsets of those partitions that have one, or `None` if the member must join again.
    ///
    /// # Errors
    /// Fails if the offsets cannot be fetched.
    pub async fn fetch_committed(
        &mut self,
        partitions: &TopicAssignment,
    ) -> Result<Option<TopicOffsets>, CliError> {
        if partitions.is_empty() {
            return Ok(Some(BTreeMap::new()));
        }
        let mut request = group_offsets::offset_fetch_request(&self.link.group, Some(partitions));
        let known = loop {
            if let Membership::Consumer(member) = &self.membership {
                for group in &mut request.groups {
                    group.member_id = Some(member.id.clone());
                    group.member_epoch = member.epoch;
                }
            }
            let Some((version, response)) = self.link.call(MAX_TOPIC_NAME_VERSION, &request).await? else {
                continue;
            };
            match group_offsets::group_error_code(version, &response) {
                ErrorCode::UNKNOWN_MEMBER_ID => return Ok(None),
                ErrorCode::STALE_MEMBER_EPOCH => {
                    if self.heartbeat().await? == HeartbeatOutcome::UnknownMember {
                        return Ok(None);
                    }
                }
                code if coordinator::is_unavailable(code) => {
                    self.link.on_coordinator_error(JOINING, code).await
                }
                _ => break group_offsets::parse_offsets(version, response, &self.link.group)?,
            }
        };
        let mut offsets = TopicOffsets::new();
        for committed in known {
            offsets
                .entry(committed.topic)
                .or_default()
                .insert(committed.partition, committed.offset);
        }
        Ok(Some(offsets))
    }

    /// Commits the offsets, following the coordinator if it moves, and returns what that has shown about the
    /// membership. A group that has moved on rejects the commit, which is not an error: the records are read again.
    ///
    /// # Errors
    /// Fails if the group rejects the commit for another reason.
    pub async fn commit(&mut self, mut positions: TopicOffsets) -> Result<HeartbeatOutcome, CliError> {
        positions.retain(|_, offsets| !offsets.is_empty());
        if !positions.is_empty() {
            // An older commit that arrived later would move the offsets back.
            self.link.await_pending_response().await;
            while !self.try_commit(&positions).await? {}
            self.link.finish(COMMITTING);
        }
        Ok(match &self.membership {
            Membership::Classic(_) => HeartbeatOutcome::Stable,
            Membership::Consumer(member) => member.outcome(),
        })
    }

    /// Returns the generation or the member epoch, if the member is in the group.
    fn commit_epoch(&self) -> Option<i32> {
        match &self.membership {
            Membership::Classic(member) => (!member.id.is_empty()).then_some(member.generation),
            Membership::Consumer(member) => {
                (member.outcome() != HeartbeatOutcome::UnknownMember).then_some(member.epoch)
            }
        }
    }

    /// Returns true if the commit is finished, or false if it must be retried.
    async fn try_commit(&mut self, positions: &TopicOffsets) -> Result<bool, CliError> {
        let Some(epoch) = self.commit_epoch() else {
            return Ok(true);
        };
        let request = OffsetCommitRequest {
            group_id: self.link.group.clone(),
            generation_id_or_member_epoch: epoch,
            member_id: self.id().to_owned(),
            topics: positions
                .iter()
                .map(|(topic, offsets)| group_offsets::commit_topic(topic, offsets.clone()))
                .collect(),
            ..Default::default()
        };
        let Some((_, response)) = self.link.call(MAX_TOPIC_NAME_VERSION, &request).await? else {
            return Ok(false);
        };
        let topics = response.topics.iter();
        for (topic, result) in topics.flat_map(|topic| std::iter::repeat(&topic.name).zip(&topic.partitions))
        {
            match result.error_code {
                // The next heartbeat finds out the same, and the member joins again.
                ErrorCode::REBALANCE_IN_PROGRESS
                | ErrorCode::ILLEGAL_GENERATION
                | ErrorCode::UNKNOWN_MEMBER_ID
                | ErrorCode::FENCED_MEMBER_EPOCH
                | ErrorCode::GROUP_ID_NOT_FOUND => {}
                // The response with the new epoch was lost, and another heartbeat repeats it.
                ErrorCode::STALE_MEMBER_EPOCH => return self.heartbeat().await.map(|_| false),
                code if coordinator::is_unavailable(code) || code == ErrorCode::REQUEST_TIMED_OUT => {
                    self.link.on_coordinator_error(COMMITTING, code).await;
                    return Ok(false);
                }
                code => check_error(
                    code,
                    None,
                    &format!("committing {topic}-{}", result.partition_index),
                )?,
            }
        }
        Ok(true)
    }
}

/// Returns true if a broker serves ConsumerGroupHeartbeat and the cluster has finalized `group.version`.
async fn has_consumer_protocol(cluster: &mut Cluster) -> Result<bool, CliError> {
    if cluster
        .any()
        .usable_version(ApiKey::ConsumerGroupHeartbeat, 1)
        .is_none()
    {
        return Ok(false);
    }
    let request = api_versions_request();
    let (_, response) = cluster.call_any(4, &request).await?;
    let mut features = response.finalized_features.iter();
    Ok(features.any(|feature| feature.name == GROUP_VERSION && feature.max_version_level >= 1))
}
