//! The reply type of each coordinator request, so that a caller never handles the reply to another request.
//!
//! This module must not change the contents of a request or a reply.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{Offset, PartitionId, TopicId};

use super::any_shard::{Reply, Request};
use super::partitioning::CoordinatorType;
use crate::group::{self, GroupId, Refusal};
use crate::share;
use crate::transaction::{self, TransactionalId, TxnResponse};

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
pub struct TxnOffsetCommit(pub group::TxnCommit, pub group::OffsetCommit);

/// A request to write the marker that ends a transaction to the log of a group shard.
#[derive(Debug)]
pub struct CompleteTxn(pub transaction::TxnMarker);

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

/// A request to list the groups for which a mirror has committed offsets in these topics.
#[derive(Debug)]
pub struct ListMirroredGroups(pub Arc<BTreeSet<TopicId>>);

/// A request to delete an empty group.
#[derive(Debug)]
pub struct DeleteGroup(pub GroupId);

/// A request to delete a group's offsets for these partitions.
#[derive(Debug)]
pub struct DeleteOffsets(pub GroupId, pub Vec<(group::TopicName, i32)>);

/// A request for the producer ID and epoch with which a transactional producer starts.
#[derive(Debug)]
pub struct InitTransactions(pub TransactionalId, pub transaction::InitProducerId);

/// A request to add partitions to a transaction or to verify them. The reply lists those that are not in it.
#[derive(Debug)]
pub struct AddToTransaction(pub TransactionalId, pub transaction::AddPartitions);

/// A request to commit or abort a transaction. The reply has the producer ID and epoch to use next.
#[derive(Debug)]
pub struct EndTransaction(pub TransactionalId, pub transaction::EndTxn);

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
    group::JoinGroup => Result<group::JoinGroupResult, group::JoinGroupError> {
        join => group::Request::Join(join); group::Reply::Join(reply) => reply
    }
    group::SyncGroup => Result<group::SyncGroupResult, Refusal> {
        sync => group::Request::Sync(sync); group::Reply::Sync(reply) => reply
    }
    group::GroupHeartbeat => Result<(), Refusal> {
        heartbeat => group::Request::Heartbeat(heartbeat); group::Reply::Heartbeat(reply) => reply
    }
    group::LeaveGroup => ItemResults {
        leave => group::Request::Leave(leave); group::Reply::Leave(reply) => reply
    }
    group::OffsetCommit => ItemResults {
        commit => group::Request::Commit(commit); group::Reply::Commit(reply) => reply
    }
    TxnOffsetCommit => ItemResults {
        Self(txn, commit) => group::Request::TxnCommit(txn, commit); group::Reply::Commit(reply) => reply
    }
    CompleteTxn => Result<(), Refusal> {
        Self(marker) => group::Request::CompleteTxn(marker); group::Reply::CompleteTxn(reply) => reply
    }
    group::OffsetFetch => Result<Vec<group::FetchedTopic>, Refusal> {
        fetch => group::Request::Fetch(fetch); group::Reply::Fetch(reply) => reply
    }
    DescribeClassicGroup => Option<group::GroupDescription> {
        Self(id) => group::Request::Describe(id); group::Reply::Describe(reply) => reply
    }
    group::ConsumerHeartbeat => Result<group::HeartbeatResult, Refusal> {
        heartbeat => group::Request::ConsumerHeartbeat(Box::new(heartbeat));
        group::Reply::ConsumerHeartbeat(reply) => reply
    }
    DescribeConsumerGroup => Option<group::ConsumerGroupDescription> {
        Self(id) => group::Request::ConsumerDescribe(id); group::Reply::ConsumerDescribe(reply) => reply
    }
    group::RegexMatches => () {
        matches => group::Request::RegexesResolved(matches); group::Reply::RegexesResolved => ()
    }
    group::ShareHeartbeat => Result<group::HeartbeatResult, Refusal> {
        heartbeat => group::Request::ShareHeartbeat(Box::new(heartbeat));
        group::Reply::ShareHeartbeat(reply) => reply
    }
    DescribeShareGroup => Option<group::ShareGroupDescription> {
        Self(id) => group::Request::ShareDescribe(id); group::Reply::ShareDescribe(reply) => reply
    }
    AlterShareOffsets => Result<(), Refusal> {
        Self(id, offsets) => group::Request::AlterShareOffsets(id, offsets);
        group::Reply::AlterShareOffsets(reply) => reply
    }
    DeleteShareOffsets => Result<BTreeSet<TopicId>, Refusal> {
        Self(id, topics) => group::Request::DeleteShareOffsets(id, topics);
        group::Reply::DeleteShareOffsets(reply) => reply
    }
    group::StreamsHeartbeat => Result<Box<group::StreamsHeartbeatResult>, Refusal> {
        heartbeat => group::Request::StreamsHeartbeat(Box::new(heartbeat));
        group::Reply::StreamsHeartbeat(reply) => reply
    }
    DescribeStreamsGroup => Option<group::StreamsGroupDescription> {
        Self(id) => group::Request::StreamsDescribe(id); group::Reply::StreamsDescribe(reply) => reply
    }
    group::TopologyDescriptionUpdate => Result<(), Refusal> {
        update => group::Request::UpdateTopologyDescription(update);
        group::Reply::UpdateTopologyDescription(reply) => reply
    }
    ListGroups => Vec<group::GroupListing> {
        Self => group::Request::List; group::Reply::List(reply) => reply
    }
    ListMirroredGroups => Vec<GroupId> {
        Self(topics) => group::Request::ListMirrored(topics); group::Reply::ListMirrored(reply) => reply
    }
    DeleteGroup => Result<(), Refusal> {
        Self(id) => group::Request::Delete(id); group::Reply::Delete(reply) => reply
    }
    DeleteOffsets => ItemResults {
        Self(id, partitions) => group::Request::DeleteOffsets(id, partitions);
        group::Reply::DeleteOffsets(reply) => reply
    }
}

requests! { Transaction:
    InitTransactions => Result<transaction::ProducerIdAndEpoch, transaction::Refusal> {
        Self(id, init) => transaction::Request::Init(id, init);
        Ok(TxnResponse::Producer(producer)) => Ok(producer), Err(reason) => Err(reason)
    }
    AddToTransaction => Result<Vec<transaction::TopicPartition>, transaction::Refusal> {
        Self(id, add) => transaction::Request::Add(id, add);
        Ok(TxnResponse::MissingPartitions(missing)) => Ok(missing), Err(reason) => Err(reason)
    }
    EndTransaction => Result<transaction::ProducerIdAndEpoch, transaction::Refusal> {
        Self(id, end) => transaction::Request::End(id, end);
        Ok(TxnResponse::Producer(producer)) => Ok(producer), Err(reason) => Err(reason)
    }
    DescribeTransaction => Result<Box<transaction::TransactionMetadata>, transaction::Refusal> {
        Self(id) => transaction::Request::Describe(id);
        Ok(TxnResponse::Description(metadata)) => Ok(metadata), Err(reason) => Err(reason)
    }
    ListTransactions => Vec<transaction::TransactionListing> {
        Self => transaction::Request::List; Ok(TxnResponse::Listing(listed)) => listed
    }
}

requests! { Share:
    share::Request => share::Reply { request => request; reply => reply }
}
