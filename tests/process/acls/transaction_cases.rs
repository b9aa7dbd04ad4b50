//! ACL cases for the transaction APIs. They use an unknown producer ID, so no transaction starts.
#![cfg(feature = "ci")]

use harness::single_broker::Connection;
use metadata::security::Operation::{Alter, ClusterAction, Describe, Read, Write};
use metadata::security::ResourceType::TransactionalId;
use wire::ApiKey;
use wire::messages::add_partitions_to_txn::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::describe_producers::TopicRequest;
use wire::messages::txn_offset_commit::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeProducersRequest, DescribeTransactionsRequest,
    EndTxnRequest, ListTransactionsRequest, TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};

use super::table::{
    AclCase, TRANSACTIONAL_ID, Target, call_debug, case, on_cluster, on_group, on_topic, on_transaction,
    to_list,
};

const UNKNOWN_PRODUCER_ID: i64 = 1 << 40;

pub const CASES: &[AclCase] = &[
    case(
        ApiKey::AddPartitionsToTxn,
        &[on_transaction(Write), on_topic(Write)],
        add_partitions,
    ),
    case(
        ApiKey::AddPartitionsToTxn,
        &[on_cluster(ClusterAction)],
        verify_partitions,
    ),
    case(
        ApiKey::AddOffsetsToTxn,
        &[on_transaction(Write), on_group(Read)],
        add_offsets,
    ),
    case(
        ApiKey::TxnOffsetCommit,
        &[on_transaction(Write), on_group(Read), on_topic(Read)],
        txn_offset_commit,
    ),
    case(ApiKey::EndTxn, &[on_transaction(Write)], end_txn),
    case(
        ApiKey::WriteTxnMarkers,
        &[on_cluster(ClusterAction)],
        write_txn_markers,
    ),
    case(ApiKey::WriteTxnMarkers, &[on_cluster(Alter)], write_txn_markers),
    case(ApiKey::DescribeProducers, &[on_topic(Read)], |peer, at| {
        let topics = vec![TopicRequest {
            name: at.topic.into(),
            partition_indexes: vec![0],
        }];
        call_debug(peer, 0, &DescribeProducersRequest { topics })
    }),
    case(
        ApiKey::DescribeTransactions,
        &[on_transaction(Describe)],
        |peer, _| {
            let transactional_ids = vec![TRANSACTIONAL_ID.into()];
            call_debug(peer, 0, &DescribeTransactionsRequest { transactional_ids })
        },
    ),
    case(
        ApiKey::ListTransactions,
        &[to_list(TransactionalId)],
        |peer, _| call_debug(peer, 0, &ListTransactionsRequest::default()),
    ),
];

fn topics(target: &Target) -> Vec<AddPartitionsToTxnTopic> {
    vec![AddPartitionsToTxnTopic {
        name: target.topic.into(),
        partitions: vec![0],
    }]
}

fn add_partitions(peer: &mut Connection, target: &Target) -> String {
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: TRANSACTIONAL_ID.into(),
        v3_and_below_producer_id: UNKNOWN_PRODUCER_ID,
        v3_and_below_topics: topics(target),
        ..Default::default()
    };
    call_debug(peer, 3, &request)
}

fn verify_partitions(peer: &mut Connection, target: &Target) -> String {
    let request = AddPartitionsToTxnRequest {
        transactions: vec![AddPartitionsToTxnTransaction {
            transactional_id: TRANSACTIONAL_ID.into(),
            producer_id: UNKNOWN_PRODUCER_ID,
            producer_epoch: 0,
            verify_only: true,
            topics: topics(target),
        }],
        ..Default::default()
    };
    call_debug(peer, 4, &request)
}

fn add_offsets(peer: &mut Connection, target: &Target) -> String {
    let request = AddOffsetsToTxnRequest {
        transactional_id: TRANSACTIONAL_ID.into(),
        producer_id: UNKNOWN_PRODUCER_ID,
        producer_epoch: 0,
        group_id: target.group.into(),
    };
    call_debug(peer, 3, &request)
}

fn txn_offset_commit(peer: &mut Connection, target: &Target) -> String {
    let request = TxnOffsetCommitRequest {
        transactional_id: TRANSACTIONAL_ID.into(),
        group_id: target.group.into(),
        producer_id: UNKNOWN_PRODUCER_ID,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: target.topic.into(),
            partitions: vec![TxnOffsetCommitRequestPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    call_debug(peer, 3, &request)
}

fn end_txn(peer: &mut Connection, _: &Target) -> String {
    let request = EndTxnRequest {
        transactional_id: TRANSACTIONAL_ID.into(),
        producer_id: UNKNOWN_PRODUCER_ID,
        ..Default::default()
    };
    call_debug(peer, 3, &request)
}

fn write_txn_markers(peer: &mut Connection, target: &Target) -> String {
    let markers = vec![WritableTxnMarker {
        producer_id: UNKNOWN_PRODUCER_ID,
        topics: vec![WritableTxnMarkerTopic {
            name: target.topic.into(),
            partition_indexes: vec![0],
        }],
        ..Default::default()
    }];
    call_debug(peer, 1, &WriteTxnMarkersRequest { markers })
}
