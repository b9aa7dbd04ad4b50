//! Passes the clients' group and transaction messages to the shipped coordinators, and reports their replies to the checkers.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::event::Event;
use broker_partitions::partition_handle::PartitionHandle;
use broker_transactions::verify::TxnWriter;
use coordinator_core::{CoordinatorType, CoordinatorUnavailable};
use groups_core::{
    CommittedOffset, FetchedTopic, Generation, GroupId, MemberId, OffsetCommit, OffsetFetch,
    OffsetFetchTopic, Partitions, RegexMatches, Reply, Request, TxnCommit,
};
use ids::{LeaderEpoch, PartitionId, PartitionIndex};
use metadata::feature::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION};
use metadata::image::Image;
use tokio::sync::oneshot;
use transactions_core::VerificationToken;
use wire::ErrorCode;

use super::requests::RequestScope;
use crate::consumer_protocol;
use crate::coverage::Mark;
use crate::message::{CONSUMER_GROUP, ClientError, GroupRequest, ResponseBody, TxnIdentity, TxnOffsetCommit};
use crate::observation::{Observation, OffsetKey};
use crate::timeline::Fact;

/// The longest that a rebalance of simulated members takes: their rebalance timeout twice, and a session timeout.
const REBALANCE_MAX: Duration = Duration::from_secs(7);
/// The interval at which a request that has exceeded its timeout is reported.
const OVERDUE_INTERVAL: Duration = Duration::from_millis(300);
/// The longest that the lookup of regular expressions takes. Members can join and leave meanwhile.
const REGEX_LOOKUP_MAX: Duration = Duration::from_millis(300);

/// The details of a reply to report to the checkers.
enum ReplyAudit {
    Skip,
    Commit(Vec<(OffsetKey, String)>),
    Fetch(Vec<OffsetKey>),
    /// The SyncGroup request of this member of the consumer group.
    Sync(MemberId),
    /// A heartbeat of a member of the consumer group.
    Heartbeat,
}

impl RequestScope {
    /// Looks up the broker that coordinates a group.
    pub fn find_coordinator(&self, group: &str) -> ResponseBody {
        let image = self.image();
        let partition = coordinator_core::coordinator_partition(&image, CoordinatorType::Groups, group);
        ResponseBody::FindCoordinator(partition.and_then(|(_, state)| state.leader))
    }

    fn local_partition(&self, kind: CoordinatorType, key: &str) -> Option<PartitionId> {
        coordinator_core::local_coordinator_partition(&self.image(), self.components.node.id, kind, key)
    }

    /// Calls a coordinator, and reports it if no reply comes within the request's timeout. Pauses do not count.
    async fn call_coordinator(
        &self,
        partition: Option<PartitionId>,
        request: coordinator_core::Request,
    ) -> Result<coordinator_core::Reply, CoordinatorUnavailable> {
        let partition = partition.ok_or(CoordinatorUnavailable::NotCoordinator)?;
        let mut timeout = self
            .plan
            .groups
            .as_ref()
            .map_or(Duration::ZERO, |groups| groups.commit_timeout);
        if let coordinator_core::Request::Group(
            Request::Join(_) | Request::Sync(_) | Request::ShareHeartbeat(_),
        ) = request
        {
            timeout += REBALANCE_MAX;
        }
        let is_streams_heartbeat = matches!(
            request,
            coordinator_core::Request::Group(Request::StreamsHeartbeat(_))
        );
        let started = self.ports.now();
        let mut call = pin!(self.components.node.coordinators.call(Some(partition), request));
        let mut wait = timeout;
        loop {
            if let Ok(reply) = task::timeout(wait, &mut call).await {
                return reply;
            }
            self.ports.mark(Mark::OffsetWriteOverdue);
            if is_streams_heartbeat {
                self.ports.note_replica(Fact::StreamsHeartbeatTimedOut, partition);
            }
            let deadline = started.max(self.ports.lock().resumed_at) + timeout;
            if let Some(overdue_by) = self.ports.now().checked_sub(deadline) {
                self.ports.observe(Observation::RequestOverdue {
                    by: self.ports.incarnation,
                    partition,
                    overdue_by,
                });
            }
            wait = OVERDUE_INTERVAL;
        }
    }

    /// Passes a request to the transaction coordinator.
    pub async fn transaction_request(&self, request: transactions_core::Request) -> ResponseBody {
        use transactions_core::Request::{Add, Describe, End, Init, List};
        let partition = match &request {
            Init(id, _) | Add(id, _) | End(id, _) | Describe(id) => {
                self.local_partition(CoordinatorType::Transactions, id.as_str())
            }
            List => None,
        };
        match self
            .call_coordinator(partition, coordinator_core::Request::Transaction(request))
            .await
        {
            Ok(coordinator_core::Reply::Transaction(reply)) => ResponseBody::Transaction(reply),
            Ok(other) => unreachable!("a transaction coordinator replied with {other:?}"),
            Err(reason) => ResponseBody::Group(Err(reason)),
        }
    }

    /// Passes a request to the group coordinator, unless its protocol is disabled.
    pub async fn group_request(&self, group: String, request: GroupRequest) -> ResponseBody {
        let image = self.image();
        let feature = match request {
            GroupRequest::Member(Request::ConsumerHeartbeat(_)) => Some(GROUP_VERSION),
            GroupRequest::Member(Request::ShareHeartbeat(_)) => Some(SHARE_VERSION),
            GroupRequest::Member(Request::StreamsHeartbeat(_)) => Some(STREAMS_VERSION),
            _ => None,
        };
        if feature.is_some_and(|name| image.feature_level(name) == 0) {
            if feature == Some(GROUP_VERSION) {
                self.ports.mark(Mark::ConsumerProtocolDisabled);
            }
            return ResponseBody::UnsupportedVersion;
        }
        let unique = format!("{:?}-{}", self.ports.incarnation, self.ports.next_number());
        let (request, audit) = to_shard_request(&image, &group, request, unique);
        self.call_group(&group, request, audit).await
    }

    async fn call_group(&self, group: &str, request: Request, audit: ReplyAudit) -> ResponseBody {
        let partition = self.local_partition(CoordinatorType::Groups, group);
        match (
            self.call_coordinator(partition, coordinator_core::Request::Group(request))
                .await,
            partition,
        ) {
            (Ok(coordinator_core::Reply::Group(reply)), Some(partition)) => {
                self.report_reply(partition, audit, reply)
            }
            (Ok(other), _) => unreachable!("a group coordinator replied with {other:?}"),
            (Err(reason), _) => ResponseBody::Group(Err(reason)),
        }
    }

    fn report_reply(&self, partition: PartitionId, audit: ReplyAudit, reply: Reply) -> ResponseBody {
        let by = self.ports.incarnation;
        let epoch = self.watcher.coordinator_epoch(partition);
        let assign = |member, partitions| {
            self.ports.observe(Observation::PartitionsAssigned {
                epoch,
                member,
                partitions,
            })
        };
        match (audit, &reply) {
            (ReplyAudit::Fetch(keys), Reply::Fetch(Ok(topics))) => {
                return self.report_offsets(epoch, keys, topics);
            }
            (ReplyAudit::Commit(commits), Reply::Commit(Ok(results))) => {
                for ((key, commit), _) in commits
                    .into_iter()
                    .zip(results)
                    .filter(|(_, result)| result.is_ok())
                {
                    self.ports.observe(Observation::OffsetAcknowledged {
                        by,
                        epoch,
                        key,
                        commit,
                    });
                }
            }
            (ReplyAudit::Sync(member), Reply::Sync(Ok(synced))) => {
                assign(member, assigned_partitions(&self.image(), &synced.assignment))
            }
            (ReplyAudit::Heartbeat, Reply::ConsumerHeartbeat(Ok(result))) => {
                if let Some(partitions) = &result.assignment {
                    assign(result.member.clone(), partitions.clone());
                }
                if !result.regexes_to_resolve.is_empty() {
                    self.resolve_regexes(partition, &result.regexes_to_resolve);
                }
            }
            _ => {}
        }
        ResponseBody::Group(Ok(reply))
    }

    fn report_offsets(
        &self,
        epoch: LeaderEpoch,
        keys: Vec<OffsetKey>,
        topics: &[FetchedTopic],
    ) -> ResponseBody {
        let mut offsets = Vec::new();
        for (key, topic) in keys.into_iter().zip(topics) {
            let (_, value) = &topic.partitions[0];
            offsets.push((key.partition, value.as_ref().map(|value| value.offset)));
            if topic.unstable.is_empty() {
                let commit = value.as_ref().map(|value| value.metadata.clone());
                self.ports.observe(Observation::OffsetFetched {
                    by: self.ports.incarnation,
                    epoch,
                    key,
                    commit,
                });
            }
        }
        ResponseBody::Offsets(offsets)
    }

    /// Matches regular expressions that consist of a prefix and `.*`, and passes the result on after a delay.
    fn resolve_regexes(&self, partition: PartitionId, regexes: &[String]) {
        let image = self.image();
        let matches = |regex: &String| {
            let matching = image
                .topic_names
                .keys()
                .filter(|name| name.starts_with(regex.trim_end_matches(".*")));
            (regex.clone(), matching.map(|name| name.as_str().into()).collect())
        };
        let resolved = RegexMatches {
            group: CONSUMER_GROUP.into(),
            version: image.next_offset.0,
            matches: regexes.iter().map(matches).collect(),
        };
        let delay = self.ports.lock().rng.duration(Duration::ZERO, REGEX_LOOKUP_MAX);
        let node = Arc::clone(&self.components.node);
        self.ports.mark(Mark::RegexResolved);
        task::detach(async move {
            task::sleep(delay).await;
            let request = coordinator_core::Request::Group(Request::RegexesResolved(resolved));
            drop(node.coordinators.call(Some(partition), request).await);
        });
    }

    /// Commits an offset in a transaction.
    pub async fn txn_offset_commit(&self, request: TxnOffsetCommit) -> ResponseBody {
        let node = &self.components.node;
        let image = self.image();
        let handle = self
            .local_partition(CoordinatorType::Groups, &request.group)
            .and_then(|id| node.partitions.get(id));
        let (Some(handle), Some(offset)) = (
            handle,
            known_offset(&image, &(request.partition, 0, request.commit)),
        ) else {
            return ResponseBody::Produce(Err(ClientError::Retriable(ErrorCode::NOT_COORDINATOR)));
        };
        let TxnIdentity {
            id,
            producer,
            version,
        } = &request.writer;
        let mut guard = None;
        if !self.skips_verification(&handle, &request.writer).await {
            let writer = TxnWriter {
                id: id.as_str(),
                producer: *producer,
                version: *version,
            };
            match self
                .components
                .verifier
                .verify_partitions(&image, writer, &[(handle, 0)])
                .await
                .remove(0)
            {
                Ok(verified) => guard = verified.map(|guard| VerificationToken(guard.0)),
                Err(code) => return ResponseBody::Produce(Err(self.write_error(code))),
            }
        }
        let (member, generation) = request.member.unwrap_or((MemberId::default(), -1));
        let commit = offset_commit(&request.group, member, generation, vec![offset]);
        let in_transaction = TxnCommit {
            producer: *producer,
            guard,
        };
        self.call_group(
            &request.group,
            Request::TxnCommit(in_transaction, commit),
            ReplyAudit::Skip,
        )
        .await
    }

    /// Returns true to act as if `transaction.partition.verification.enable` were false. That is safe only if the log knows a
    /// newer epoch of the producer. Any other late commit would open a hanging transaction, as it does in Kafka.
    async fn skips_verification(&self, handle: &PartitionHandle, writer: &TxnIdentity) -> bool {
        if !self
            .plan
            .transactions
            .as_ref()
            .is_some_and(|plan| plan.skips_verification)
        {
            return false;
        }
        let (reply, producers) = oneshot::channel();
        handle.lane.send(Event::DescribeProducers(handle.id, reply));
        let mut known = producers.await.unwrap_or_default().into_iter();
        known.any(|known| known.id.0 == writer.producer.id.0 && writer.producer.epoch < known.epoch.0)
    }
}

fn assigned_partitions(image: &Image, assignment: &bytes::Bytes) -> Partitions {
    let named = consumer_protocol::decode_assignment(assignment).into_iter();
    named
        .filter_map(|(name, index)| {
            Some(PartitionId {
                topic: image.topic_by_name(&name)?.id,
                index: PartitionIndex(index),
            })
        })
        .collect()
}

fn offset_commit(
    group: &str,
    member: MemberId,
    generation: i32,
    offsets: Vec<CommittedOffset>,
) -> OffsetCommit {
    OffsetCommit {
        group: group.into(),
        member,
        instance: None,
        generation: Generation(generation),
        supports_member_epoch: true,
        retention: None,
        offsets,
    }
}

/// Converts a client request to a shard request, dropping unknown partitions.
fn to_shard_request(
    image: &Image,
    name: &str,
    group_request: GroupRequest,
    unique: String,
) -> (Request, ReplyAudit) {
    let key = |partition| OffsetKey {
        group: name.to_owned(),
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
        GroupRequest::Member(request @ Request::ConsumerHeartbeat(_)) if name == CONSUMER_GROUP => {
            (request, ReplyAudit::Heartbeat)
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
            let commit = offset_commit(name, member, generation, committed);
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
                group: GroupId::from(name),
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
