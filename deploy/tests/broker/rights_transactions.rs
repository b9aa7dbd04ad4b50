//! The rows of the APIs of transactions. Their producer is one that nobody knows, so that nothing is begun.

use metadata::access::Operation::{Alter, ClusterAction, Describe, Read, Write};
use metadata::access::ResourceType::TransactionalId;
use wire::ApiKey;
use wire::messages::add_partitions_to_txn::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::describe_producers::TopicRequest;
use wire::messages::txn_offset_commit::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeProducersRequest, DescribeTransactionsRequest,
    EndTxnRequest, ListTransactionsRequest, TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};

use crate::harness::Peer;
use crate::rights_table::{
    Row, TRANSACTION, Target, on_cluster, on_group, on_topic, on_transaction, row, say, to_see,
};

const UNKNOWN: i64 = 1 << 40;

pub const ROWS: &[Row] = &[
    row(
        ApiKey::AddPartitionsToTxn,
        &[on_transaction(Write), on_topic(Write)],
        add,
    ),
    row(ApiKey::AddPartitionsToTxn, &[on_cluster(ClusterAction)], verify),
    row(
        ApiKey::AddOffsetsToTxn,
        &[on_transaction(Write), on_group(Read)],
        add_group,
    ),
    row(
        ApiKey::TxnOffsetCommit,
        &[on_transaction(Write), on_group(Read), on_topic(Read)],
        stage,
    ),
    row(ApiKey::EndTxn, &[on_transaction(Write)], end),
    row(ApiKey::WriteTxnMarkers, &[on_cluster(ClusterAction)], mark),
    row(ApiKey::WriteTxnMarkers, &[on_cluster(Alter)], mark),
    row(ApiKey::DescribeProducers, &[on_topic(Read)], |peer, at| {
        let topics = vec![TopicRequest {
            name: at.topic.into(),
            partition_indexes: vec![0],
        }];
        say(peer, 0, &DescribeProducersRequest { topics })
    }),
    row(
        ApiKey::DescribeTransactions,
        &[on_transaction(Describe)],
        |peer, _| {
            let transactional_ids = vec![TRANSACTION.into()];
            say(peer, 0, &DescribeTransactionsRequest { transactional_ids })
        },
    ),
    row(ApiKey::ListTransactions, &[to_see(TransactionalId)], |peer, _| {
        say(peer, 0, &ListTransactionsRequest::default())
    }),
];

fn topics(at: &Target) -> Vec<AddPartitionsToTxnTopic> {
    vec![AddPartitionsToTxnTopic {
        name: at.topic.into(),
        partitions: vec![0],
    }]
}

fn add(peer: &mut Peer, at: &Target) -> String {
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: TRANSACTION.into(),
        v3_and_below_producer_id: UNKNOWN,
        v3_and_below_topics: topics(at),
        ..Default::default()
    };
    say(peer, 3, &request)
}

fn verify(peer: &mut Peer, at: &Target) -> String {
    let request = AddPartitionsToTxnRequest {
        transactions: vec![AddPartitionsToTxnTransaction {
            transactional_id: TRANSACTION.into(),
            producer_id: UNKNOWN,
            producer_epoch: 0,
            verify_only: true,
            topics: topics(at),
        }],
        ..Default::default()
    };
    say(peer, 4, &request)
}

fn add_group(peer: &mut Peer, at: &Target) -> String {
    let request = AddOffsetsToTxnRequest {
        transactional_id: TRANSACTION.into(),
        producer_id: UNKNOWN,
        producer_epoch: 0,
        group_id: at.group.into(),
    };
    say(peer, 3, &request)
}

fn stage(peer: &mut Peer, at: &Target) -> String {
    let request = TxnOffsetCommitRequest {
        transactional_id: TRANSACTION.into(),
        group_id: at.group.into(),
        producer_id: UNKNOWN,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: at.topic.into(),
            partitions: vec![TxnOffsetCommitRequestPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    say(peer, 3, &request)
}

fn end(peer: &mut Peer, _: &Target) -> String {
    let request = EndTxnRequest {
        transactional_id: TRANSACTION.into(),
        producer_id: UNKNOWN,
        ..Default::default()
    };
    say(peer, 3, &request)
}

fn mark(peer: &mut Peer, at: &Target) -> String {
    let markers = vec![WritableTxnMarker {
        producer_id: UNKNOWN,
        topics: vec![WritableTxnMarkerTopic {
            name: at.topic.into(),
            partition_indexes: vec![0],
        }],
        ..Default::default()
    }];
    say(peer, 1, &WriteTxnMarkersRequest { markers })
}
