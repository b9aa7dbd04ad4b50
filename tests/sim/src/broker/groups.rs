//! Routes group members' requests to their coordinator.

use std::sync::Arc;

use broker_core::coordinator::{self, CoordinatorType};
use broker_core::group::{
    CommittedOffset, Generation, GroupId, OffsetCommit, OffsetFetch, OffsetFetchTopic, Request,
};
use ids::PartitionId;
use metadata::feature::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION};
use metadata::image::Image;

use super::Broker;
use super::coordinator_state::{Caller, ReplyAudit};
use super::pending::RequestKey;
use crate::coverage::Mark;
use crate::message::{CONSUMER_GROUP, GroupRequest, ResponseBody};
use crate::node::{Output, SimTime};
use crate::observation::OffsetKey;

impl Broker {
    /// Returns a group's coordinator according to the image.
    pub(super) fn coordinator_of(&self, group: &str) -> Option<ids::BrokerId> {
        coordinator::coordinator_partition(self.image(), CoordinatorType::Groups, group)
            .and_then(|(_, partition)| partition.leader)
    }

    /// Handles a client's request to a group coordinator.
    pub(super) fn on_group_request(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        (name, group_request): (String, GroupRequest),
        out: &mut Vec<Output>,
    ) {
        let image = Arc::clone(self.image());
        if matches!(group_request, GroupRequest::Member(Request::ConsumerHeartbeat(_)))
            && image.feature_level(GROUP_VERSION) == 0
        {
            out.push(Output::Mark(Mark::ConsumerProtocolDisabled));
            return self.respond(at, handle, ResponseBody::UnsupportedVersion, out);
        }
        let feature = match group_request {
            GroupRequest::Member(Request::ShareHeartbeat(_)) => Some(SHARE_VERSION),
            GroupRequest::Member(Request::StreamsHeartbeat(_)) => Some(STREAMS_VERSION),
            _ => None,
        };
        if feature.is_some_and(|name| image.feature_level(name) == 0) {
            return self.respond(at, handle, ResponseBody::UnsupportedVersion, out);
        }
        let coordinator_partition =
            coordinator::local_coordinator_partition(&image, self.config.me, CoordinatorType::Groups, &name);
        let mut unique = String::new();
        if let (Some(_), Some(coordinators)) = (coordinator_partition, &mut self.coordinators) {
            unique = format!("{:?}-{}", self.incarnation, coordinators.next_member);
            coordinators.next_member += 1;
        }
        let (request, audit) = to_shard_request(&image, name, group_request, unique);
        self.submit_to_coordinator(
            at,
            coordinator_partition,
            Caller::Client(handle, audit),
            coordinator::Request::Group(request),
            out,
        );
    }
}

/// Converts a client request to a shard request, dropping unknown partitions.
fn to_shard_request(
    image: &Image,
    name: String,
    group_request: GroupRequest,
    unique: String,
) -> (Request, ReplyAudit) {
    let group = GroupId::from(name.as_str());
    let key = |partition| OffsetKey {
        group: name.clone(),
        partition,
    };
    match group_request {
        GroupRequest::Join(mut join) => {
            join.random_member_id = unique.as_str().into();
            join.member_id_suffix = unique;
            (Request::Join(*join), ReplyAudit::Skip)
        }
        GroupRequest::Member(Request::Sync(sync)) if name == CONSUMER_GROUP => {
            let audit = ReplyAudit::Sync(sync.member.clone());
            (Request::Sync(sync), audit)
        }
        GroupRequest::Member(request) => (request, ReplyAudit::Skip),
        GroupRequest::Commit {
            member,
            generation,
            offsets,
        } => {
            let committed = offsets
                .iter()
                .filter_map(|offset| known_offset(image, offset))
                .collect();
            let audit = offsets.iter().filter(|(id, ..)| image.partition(*id).is_some());
            let audit = audit.map(|(partition, _, commit)| (key(*partition), commit.clone()));
            let audit = ReplyAudit::Commit(audit.collect());
            let commit = OffsetCommit {
                group,
                member,
                instance: None,
                generation: Generation(generation),
                supports_member_epoch: true,
                retention: None,
                offsets: committed,
            };
            (Request::Commit(commit), audit)
        }
        GroupRequest::Fetch(partitions, stability, member) => {
            let topic = |partition: &PartitionId| {
                let name = &image.topics.get(&partition.topic)?.name;
                Some(OffsetFetchTopic {
                    name: name.as_str().into(),
                    id: Some(partition.topic),
                    partitions: vec![partition.index.0],
                })
            };
            let is_known = |partition: &PartitionId| image.topics.contains_key(&partition.topic);
            let topics = Some(partitions.iter().filter_map(topic).collect());
            let audit = partitions.into_iter().filter(is_known).map(key).collect();
            let fetch = OffsetFetch {
                group,
                topics,
                stability,
                member,
            };
            (Request::Fetch(fetch), ReplyAudit::Fetch(audit))
        }
    }
}

/// Converts an offset to commit, unless its partition does not exist.
fn known_offset(
    image: &Image,
    (partition, offset, commit): &(PartitionId, i64, String),
) -> Option<CommittedOffset> {
    image.partition(*partition)?;
    Some(CommittedOffset {
        topic: image.topics.get(&partition.topic)?.name.as_str().into(),
        topic_id: Some(partition.topic),
        partition: partition.index.0,
        offset: *offset,
        leader_epoch: None,
        metadata: commit.clone(),
        is_mirrored: false,
    })
}
