//! A member of a share group that sends single requests.

use std::ops::Range;

use anyhow::{Context, Result, ensure};
use harness::raw::Connection;
use harness::{TIMEOUT, queries, wait};
use ids::Uuid;
use wire::messages::share_fetch::{AcknowledgementBatch, FetchPartition, FetchTopic, PartitionData};
use wire::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};

/// Kafka's codes for the acknowledgement types.
pub const ACCEPT: i8 = 1;
/// See [`ACCEPT`].
pub const RELEASE: i8 = 2;
/// See [`ACCEPT`].
pub const REJECT: i8 = 3;

/// Acquired offsets with their delivery count.
pub type Acquired = (Range<i64>, i16);

/// A member with a session for partition 0 of one topic. It sends no heartbeats after its join.
pub struct ShareMember {
    /// The next request, without its partition.
    pub request: ShareFetchRequest,
    topic: Uuid,
    leader: Connection,
}

/// Sends one heartbeat and fails on an error code. Returns the ID of the assigned topic.
pub fn heartbeat(
    bootstrap: &str,
    (group, member): (&str, &str),
    topic: &str,
    epoch: i32,
) -> Result<Option<Uuid>> {
    let request = ShareGroupHeartbeatRequest {
        group_id: group.to_owned(),
        member_id: member.to_owned(),
        member_epoch: epoch,
        rack_id: None,
        subscribed_topic_names: Some(vec![topic.to_owned()]),
    };
    let response = queries::loaded_coordinator(bootstrap, group)?.call(1, &request)?;
    ensure!(
        !response.error_code.is_error(),
        "{}: {:?}",
        response.error_code,
        response.error_message
    );
    Ok(response
        .assignment
        .and_then(|assignment| Some(assignment.topic_partitions.first()?.topic_id)))
}

/// Returns the acquired records of a response.
#[must_use]
pub fn acquired(data: &PartitionData) -> Vec<Acquired> {
    data.acquired_records
        .iter()
        .map(|acquired| {
            (
                acquired.first_offset..acquired.last_offset + 1,
                acquired.delivery_count,
            )
        })
        .collect()
}

impl ShareMember {
    /// Joins a group and waits for an assignment.
    pub fn join(bootstrap: &str, group: &str, member: &str, topic: &str) -> Result<Self> {
        let assigned =
            || heartbeat(bootstrap, (group, member), topic, 0)?.context("no partition is assigned");
        Ok(Self {
            topic: wait::until("an assignment", TIMEOUT, assigned)?,
            request: ShareFetchRequest {
                group_id: Some(group.to_owned()),
                member_id: Some(member.to_owned()),
                min_bytes: 1,
                max_records: 500,
                batch_size: 500,
                ..Default::default()
            },
            leader: queries::leader(bootstrap, topic, 0)?,
        })
    }

    /// Acknowledges records and fetches. The result may hold the partition's errors.
    pub fn exchange(&mut self, acknowledgements: &[(Range<i64>, i8)]) -> Result<PartitionData> {
        let batches = acknowledgements
            .iter()
            .map(|(offsets, kind)| AcknowledgementBatch {
                first_offset: offsets.start,
                last_offset: offsets.end - 1,
                acknowledge_types: vec![*kind],
            });
        let partitions = vec![FetchPartition {
            partition_index: 0,
            acknowledgement_batches: batches.collect(),
        }];
        self.request.topics = vec![FetchTopic {
            topic_id: self.topic,
            partitions,
        }];
        let response = self.leader.call(2, &self.request)?;
        ensure!(
            !response.error_code.is_error(),
            "{}: {:?}",
            response.error_code,
            response.error_message
        );
        self.request.share_session_epoch += 1;
        Ok(response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next()
            .unwrap_or_default())
    }

    /// Like [`Self::exchange`], but fails on any error.
    pub fn fetch(&mut self, acknowledgements: &[(Range<i64>, i8)]) -> Result<Vec<Acquired>> {
        let data = self.exchange(acknowledgements)?;
        let codes = [data.error_code, data.acknowledge_error_code];
        ensure!(
            !codes.iter().any(|code| code.is_error()),
            "{codes:?}: {:?}",
            data.acknowledge_error_message
        );
        Ok(acquired(&data))
    }

    /// Fetches until records arrive.
    pub fn wait_for_records(&mut self) -> Result<Vec<Acquired>> {
        wait::until("records", TIMEOUT, || {
            Some(self.fetch(&[])?)
                .filter(|records| !records.is_empty())
                .context("none yet")
        })
    }
}
