//! Queries and changes of one tiered partition. They work on Millrace and on Apache Kafka.

use anyhow::{Context, Result, ensure};
use wire::messages::alter_partition_reassignments::{ReassignablePartition, ReassignableTopic};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{AlterPartitionReassignmentsRequest, ListOffsetsRequest};

use crate::raw::transactions::TopicPartition;
use crate::{TIMEOUT, queries, wait};

/// The offsets that ListOffsets can request, with their special timestamps.
#[derive(Clone, Copy, Debug)]
pub enum OffsetSpec {
    Latest = -1,
    Earliest = -2,
    EarliestLocal = -4,
    LatestTiered = -5,
}

/// Requests an offset from the partition's leader.
pub fn offset(bootstrap: &str, (topic, index): TopicPartition<'_>, spec: OffsetSpec) -> Result<i64> {
    let partition = ListOffsetsPartition {
        partition_index: index,
        timestamp: spec as i64,
        ..Default::default()
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: topic.to_owned(),
            partitions: vec![partition],
        }],
        ..Default::default()
    };
    let response = queries::leader(bootstrap, topic, index)?.call(9, &request)?;
    let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
    let result = results.next().context("the response has no partition")?;
    ensure!(
        !result.error_code.is_error(),
        "{spec:?} of {topic}-{index}: {}",
        result.error_code
    );
    Ok(result.offset)
}

/// Waits until an offset is at least `min`.
pub fn wait_for_offset(
    bootstrap: &str,
    partition: TopicPartition<'_>,
    spec: OffsetSpec,
    min: i64,
) -> Result<()> {
    wait::until(
        &format!("{spec:?} of {partition:?} reaches {min}"),
        TIMEOUT,
        || {
            let offset = offset(bootstrap, partition, spec)?;
            ensure!(offset >= min, "it is {offset}");
            Ok(())
        },
    )
}

/// Reassigns partition 0, and waits until its ISR consists of `replicas`, which must be sorted.
pub fn reassign(bootstrap: &str, topic: &str, replicas: &[i32]) -> Result<()> {
    let partition = ReassignablePartition {
        partition_index: 0,
        replicas: Some(replicas.to_vec()),
    };
    let request = AlterPartitionReassignmentsRequest {
        topics: vec![ReassignableTopic {
            name: topic.to_owned(),
            partitions: vec![partition],
        }],
        ..Default::default()
    };
    let response = queries::leader(bootstrap, topic, 0)?.call(0, &request)?;
    wait::until_equal("the ISR", TIMEOUT, replicas.to_vec(), || {
        Ok(queries::partitions(bootstrap, topic)?.remove(0).isr)
    })
    .with_context(|| format!("{response:?}"))
}
