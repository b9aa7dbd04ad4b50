//! The reply type of each coordinator request, so that a caller never handles the reply to another request.
//!
//! This module must not change the contents of a request or a reply.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use groups_core::{GroupId, Refusal};
use ids::{Offset, PartitionId, TopicId};
use transactions_core::{TransactionalId, TxnResponse};

use super::any_shard::{Reply, Request};
use super::partitioning::CoordinatorType;

/// A request to a coordinator, with the type of its reply.
pub trait CoordinatorRequest {
    /// The coordinator's reply to this request.
    type Reply;

    /// Converts the request to the form that a shard takes.
    fn into_request(self) -> Request;

    /// Converts the shard's reply.
    ///
    /// # Panics
    /// The reply belongs to another type of request.
    fn from_reply(reply: Reply) -> Self::Reply;
}

/// A request that goes to every shard of one coordinator type.
pub trait ListRequest: CoordinatorRequest + Copy {
    /// The type of the shards that get the request.
    const COORDINATOR_TYPE: CoordinatorType;
}

/// The reply to a request about several members or offsets: one result for each, in request order.
pub type ItemResults = Result<Vec<Result<(), Refusal>>, Refusal>;

/// A request to commit offsets as part of a transaction.
#[derive(Debug)]
pub struct TxnOffsetCommit(pub groups_core::TxnCommit, pub groups_core::OffsetCommit);

/// A request to write the marker that ends a transaction to the log of a group shard.
#[derive(Debug)]
pub struct CompleteTxn(pub transactions_core::TxnMarker);

/// A request to describe a classic group.
#[derive(Debug)]
pub struct DescribeClassicGroup(pub GroupId);

/// A request to describe a consumer group.
#[derive(Debug)]
pub struct DescribeConsumerGroup(pub GroupId);

/// A request to describe a share group.
#[derive(Debug)]
pub struct DescribeShareGroup(pub GroupId);

/// A request to describe a streams group.
#[derive(Debug)]
pub struct DescribeStreamsGroup(pub GroupId);

/// A request to set the start offsets of an empty share group in these partitions, which exist.
#[derive(Debug)]
pub struct AlterShareOffsets(pub GroupId, pub BTreeMap<PartitionId, Offset>);

/// A request to delete the state of an empty share group for these topics.
#[derive(Debug)]
pub struct DeleteShareOffsets(pub GroupId, pub BTreeSet<TopicId>);

/// A request to list the groups of all types.
#[derive(Clone, Copy, Debug)]
pub struct ListGroups;

/// A request to list the groups that are in use.
#[derive(Clone, Copy, Debug)]
pub struct ListActiveGroups;

/// A request to list the groups for which a mirror has committed offsets in these topics.
#[derive(Debug)]
pub struct ListMirroredGroups(pub Arc<BTreeSet<TopicId>>);

/// A request to delete an empty group.
#[derive(Debug)]
pub struct DeleteGroup(pub GroupId);

/// A request to delete a group's offsets for these partitions.
#[derive(Debug)]
pub struct DeleteOffsets(pub GroupId, pub Vec<(groups_core::TopicName, i32)>);

/// A request for the producer ID and epoch with which a transactional producer starts.
#[derive(Debug)]
pub struct InitTransactions(pub TransactionalId, pub transactions_core::InitProducerId);

/// A request to add partitions to a transaction or to verify them. The reply lists those that are not in it.
#[derive(Debug)]
pub struct AddToTransaction(pub TransactionalId, pub transactions_core::AddPartitions);

/// A request to commit or abort a transaction. The reply has the producer ID and epoch to use next.
#[derive(Debug)]
pub struct EndTransaction(pub TransactionalId, pub transactions_core::EndTxn);

/// A request to describe a transactional ID.
#[derive(Debug)]
pub struct DescribeTransaction(pub TransactionalId);

/// A request to list the transactional IDs.
#[derive(Clone, Copy, Debug)]
pub struct ListTransactions;

impl CoordinatorRequest for Request {
    type Reply = Reply;

    fn into_request(self) -> Request {
        self
    }

    fn from_reply(reply: Reply) -> Reply {
        reply
    }
}

impl ListRequest for ListGroups {
    const COORDINATOR_TYPE: CoordinatorType = CoordinatorType::Groups;
}

impl ListRequest for ListActiveGroups {
    const COORDINATOR_TYPE: CoordinatorType = CoordinatorType::Groups;
}

impl ListRequest for ListTransactions {
    const COORDINATOR_TYPE: CoordinatorType = CoordinatorType::Transactions;
}

/// Implements [`CoordinatorRequest`] for one coordinator type. A row names a request type and its reply type, converts
/// the request, and has an arm for each form of the reply.
macro_rules! requests {
    ($coordinator:ident: $(
        $request:ty => $reply:ty { $fields:pat => $to_shard:expr; $($from_shard:pat => $value:expr),+ }
    )*) => {$(
        impl CoordinatorRequest for $request {
            type Reply = $reply;

            fn into_request(self) -> Request {
                let $fields = self;
                Request::$coordinator($to_shard)
            }

            fn from_reply(reply: Reply) -> Self::Reply {
                match reply {
                    $(Reply::$coordinator($from_shard) => $value,)+
                    _ => panic!("a shard must reply to {} with its reply type", stringify!($request)),
                }
            }
        }
    )*};
}

requests! { Group:
    groups_core::JoinGroup => Result<groups_core::JoinGroupResult, groups_core::JoinGroupError> {
        join => groups_core::Request::Join(join); groups_core::Reply::Join(reply) => reply
    }
    groups_core::SyncGroup => Result<groups_core::SyncGroupResult, Refusal> {
        sync => groups_core::Request::Sync(sync); groups_core::Reply::Sync(reply) => reply
    }
    groups_core::GroupHeartbeat => Result<(), Refusal> {
        heartbeat => groups_core::Request::Heartbeat(heartbeat); groups_core::Reply::Heartbeat(reply) => reply
    }
    groups_core::LeaveGroup => ItemResults {
        leave => groups_core::Request::Leave(leave); groups_core::Reply::Leave(reply) => reply
    }
    groups_core::OffsetCommit => ItemResults {
        commit => groups_core::Request::Commit(commit); groups_core::Reply::Commit(reply) => reply
    }
    TxnOffsetCommit => ItemResults {
        Self(txn, commit) => groups_core::Request::TxnCommit(txn, commit); groups_core::Reply::Commit(reply) => reply
    }
    CompleteTxn => Result<(), Refusal> {
        Self(marker) => groups_core::Request::CompleteTxn(marker); groups_core::Reply::CompleteTxn(reply) => reply
    }
    groups_core::OffsetFetch => Result<Vec<groups_core::FetchedTopic>, Refusal> {
        fetch => groups_core::Request::Fetch(fetch); groups_core::Reply::Fetch(reply) => reply
    }
    DescribeClassicGroup => Option<groups_core::GroupDescription> {
        Self(id) => groups_core::Request::Describe(id); groups_core::Reply::Describe(reply) => reply
    }
    groups_core::ConsumerHeartbeat => Result<groups_core::HeartbeatResult, Refusal> {
        heartbeat => groups_core::Request::ConsumerHeartbeat(Box::new(heartbeat));
        groups_core::Reply::ConsumerHeartbeat(reply) => reply
    }
    DescribeConsumerGroup => Option<groups_core::ConsumerGroupDescription> {
        Self(id) => groups_core::Request::ConsumerDescribe(id); groups_core::Reply::ConsumerDescribe(reply) => reply
    }
    groups_core::RegexMatches => () {
        matches => groups_core::Request::RegexesResolved(matches); groups_core::Reply::RegexesResolved => ()
    }
    groups_core::ShareHeartbeat => Result<groups_core::HeartbeatResult, Refusal> {
        heartbeat => groups_core::Request::ShareHeartbeat(Box::new(heartbeat));
        groups_core::Reply::ShareHeartbeat(reply) => reply
    }
    DescribeShareGroup => Option<groups_core::ShareGroupDescription> {
        Self(id) => groups_core::Request::ShareDescribe(id); groups_core::Reply::ShareDescribe(reply) => reply
    }
    AlterShareOffsets => Result<(), Refusal> {
        Self(id, offsets) => groups_core::Request::AlterShareOffsets(id, offsets);
        groups_core::Reply::AlterShareOffsets(reply) => reply
    }
    DeleteShareOffsets => Result<BTreeSet<TopicId>, Refusal> {
        Self(id, topics) => groups_core::Request::DeleteShareOffsets(id, topics);
        groups_core::Reply::DeleteShareOffsets(reply) => reply
    }
    groups_core::StreamsHeartbeat => Result<Box<groups_core::StreamsHeartbeatResult>, Refusal> {
        heartbeat => groups_core::Request::StreamsHeartbeat(Box::new(heartbeat));
        groups_core::Reply::StreamsHeartbeat(reply) => reply
    }
    DescribeStreamsGroup => Option<groups_core::StreamsGroupDescription> {
        Self(id) => groups_core::Request::StreamsDescribe(id); groups_core::Reply::StreamsDescribe(reply) => reply
    }
    groups_core::TopologyDescriptionUpdate => Result<(), Refusal> {
        update => groups_core::Request::UpdateTopologyDescription(update);
        groups_core::Reply::UpdateTopologyDescription(reply) => reply
    }
    ListGroups => Vec<groups_core::GroupListing> {
        Self => groups_core::Request::List; groups_core::Reply::List(reply) => reply
    }
    ListActiveGroups => Vec<groups_core::ActiveGroup> {
        Self => groups_core::Request::ListActive; groups_core::Reply::ListActive(reply) => reply
    }
    ListMirroredGroups => Vec<GroupId> {
        Self(topics) => groups_core::Request::ListMirrored(topics); groups_core::Reply::ListMirrored(reply) => reply
    }
    DeleteGroup => Result<(), Refusal> {
        Self(id) => groups_core::Request::Delete(id); groups_core::Reply::Delete(reply) => reply
    }
    DeleteOffsets => ItemResults {
        Self(id, partitions) => groups_core::Request::DeleteOffsets(id, partitions);
        groups_core::Reply::DeleteOffsets(reply) => reply
    }
}

requests! { Transaction:
    InitTransactions => Result<transactions_core::ProducerIdAndEpoch, transactions_core::Refusal> {
        Self(id, init) => transactions_core::Request::Init(id, init);
        Ok(TxnResponse::Producer(producer)) => Ok(producer), Err(reason) => Err(reason)
    }
    AddToTransaction => Result<Vec<transactions_core::TopicPartition>, transactions_core::Refusal> {
        Self(id, add) => transactions_core::Request::Add(id, add);
        Ok(TxnResponse::MissingPartitions(missing)) => Ok(missing), Err(reason) => Err(reason)
    }
    EndTransaction => Result<transactions_core::ProducerIdAndEpoch, transactions_core::Refusal> {
        Self(id, end) => transactions_core::Request::End(id, end);
        Ok(TxnResponse::Producer(producer)) => Ok(producer), Err(reason) => Err(reason)
    }
    DescribeTransaction => Result<Box<transactions_core::TransactionMetadata>, transactions_core::Refusal> {
        Self(id) => transactions_core::Request::Describe(id);
        Ok(TxnResponse::Description(metadata)) => Ok(metadata), Err(reason) => Err(reason)
    }
    ListTransactions => Vec<transactions_core::TransactionListing> {
        Self => transactions_core::Request::List; Ok(TxnResponse::Listing(listed)) => listed
    }
}

requests! { Share:
    share_groups_core::Request => share_groups_core::Reply { request => request; reply => reply }
}
