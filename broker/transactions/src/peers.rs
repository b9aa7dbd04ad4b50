//! Batches inter-broker transaction calls into Kafka requests.
//!
//! This module must not know a connection.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use broker_network::peers::PeerRequest;
use transactions_core::{AddMode, AddPartitions, TopicPartition, TransactionalId, TxnMarker, TxnResult};
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
};
use wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use wire::{ApiKey, ErrorCode};

/// The error codes of a response. A missing partition had no result.
pub type PartitionErrors = BTreeMap<TopicPartition, ErrorCode>;

/// A call to verify that partitions are in a transaction, or to add them (T-19).
pub struct Verification(pub TransactionalId, pub AddPartitions);

impl PeerRequest for Verification {
    type Request = AddPartitionsToTxnRequest;
    type Output = PartitionErrors;
    const API: ApiKey = ApiKey::AddPartitionsToTxn;
    const VERSIONS: RangeInclusive<i16> = 4..=5;

    fn build_request(all: &[Self]) -> AddPartitionsToTxnRequest {
        let topic = |(name, partitions)| AddPartitionsToTxnTopic { name, partitions };
        let transaction = |Verification(id, add): &Self| AddPartitionsToTxnTransaction {
            transactional_id: id.as_str().to_owned(),
            producer_id: add.producer.id.0,
            producer_epoch: add.producer.epoch,
            verify_only: add.mode == AddMode::VerifyOnly,
            topics: coordinator_shard::encoding::group_by_topic(&add.partitions)
                .into_iter()
                .map(topic)
                .collect(),
        };
        AddPartitionsToTxnRequest {
            transactions: all.iter().map(transaction).collect(),
            ..Default::default()
        }
    }

    fn parse_response(all: &[Self], response: AddPartitionsToTxnResponse) -> Vec<PartitionErrors> {
        let mut results = response.results_by_transaction.into_iter();
        let parse_one = |Verification(id, add): &Self| {
            if response.error_code.is_error() {
                return add
                    .partitions
                    .iter()
                    .map(|partition| (partition.clone(), response.error_code))
                    .collect();
            }
            let mut codes = PartitionErrors::new();
            let result = results
                .next()
                .filter(|result| result.transactional_id == id.as_str());
            for topic in result.into_iter().flat_map(|result| result.topic_results) {
                for partition in topic.results_by_partition {
                    let key = (topic.name.as_str().into(), partition.partition_index);
                    codes.insert(key, partition.partition_error_code);
                }
            }
            codes
        };
        all.iter().map(parse_one).collect()
    }
}

/// A call to write a marker to these partitions (T-28).
pub struct WriteMarkers(pub TxnMarker, pub Vec<TopicPartition>);

impl PeerRequest for WriteMarkers {
    type Request = WriteTxnMarkersRequest;
    type Output = PartitionErrors;
    const API: ApiKey = ApiKey::WriteTxnMarkers;
    const VERSIONS: RangeInclusive<i16> = 1..=2;

    fn build_request(all: &[Self]) -> WriteTxnMarkersRequest {
        let topic = |(name, partition_indexes)| WritableTxnMarkerTopic {
            name,
            partition_indexes,
        };
        let marker = |WriteMarkers(marker, partitions): &Self| WritableTxnMarker {
            producer_id: marker.producer.id.0,
            producer_epoch: marker.producer.epoch,
            transaction_result: marker.txn_result == TxnResult::Commit,
            topics: coordinator_shard::encoding::group_by_topic(partitions)
                .into_iter()
                .map(topic)
                .collect(),
            coordinator_epoch: marker.coordinator_epoch.0,
            transaction_version: marker.version.level(),
        };
        WriteTxnMarkersRequest {
            markers: all.iter().map(marker).collect(),
        }
    }

    fn parse_response(all: &[Self], response: WriteTxnMarkersResponse) -> Vec<PartitionErrors> {
        let mut results = response.markers.into_iter();
        let parse_one = |WriteMarkers(marker, _): &Self| {
            let mut codes = PartitionErrors::new();
            let result = results
                .next()
                .filter(|result| result.producer_id == marker.producer.id.0);
            for topic in result.into_iter().flat_map(|result| result.topics) {
                for partition in topic.partitions {
                    codes.insert(
                        (topic.name.as_str().into(), partition.partition_index),
                        partition.error_code,
                    );
                }
            }
            codes
        };
        all.iter().map(parse_one).collect()
    }
}
