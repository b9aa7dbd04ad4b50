//! Millrace's extension of DescribeShareGroupOffsets: the in-flight records that only a partition's leader knows.

use std::sync::Arc;

use broker_groups::handlers::group::optional_millis;
use broker_requests::context::RequestContext;
use ids::Moment;
use metadata::security::{Operation, ResourceType};
use server::Authorize as _;
use share_groups_core::{RecordState, SharePartition};
use wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsResponsePartition as ResponsePartition,
    DescribeShareGroupOffsetsResponseTopic as ResponseTopic, InFlightRecords,
};

use crate::registry::ShareRegistry;

/// Describes the share partitions of a group that this broker has in memory, with one topic entry for each.
pub fn describe(ctx: &RequestContext, share: &Arc<ShareRegistry>, group: &str) -> Vec<ResponseTopic> {
    let handles = share.group_partitions(&group.into()).into_iter();
    let visible = handles.filter(|handle| {
        ctx.authorize_quietly(
            Operation::Describe,
            ResourceType::Topic,
            &handle.replica.name.topic,
        )
    });
    let topics = visible.filter_map(|handle| {
        let partition = handle.read(|partition| ResponsePartition {
            partition_index: handle.key.partition.index.0,
            start_offset: partition.in_flight_offsets().start.0,
            leader_epoch: handle.leader_epoch.0,
            in_flight: to_wire(partition, ctx.node.now()),
            ..Default::default()
        })?;
        Some(ResponseTopic {
            topic_name: handle.replica.name.topic.clone(),
            topic_id: handle.key.partition.topic.0,
            partitions: vec![partition],
        })
    });
    topics.collect()
}

fn to_wire(partition: &SharePartition, now: Moment) -> InFlightRecords {
    let summary = partition.summary();
    let (oldest_state, lock) = match summary.oldest.as_ref().map(|oldest| &oldest.state) {
        Some(RecordState::Available) => (0, None),
        Some(RecordState::Acquired(member, until)) => (1, Some((member, until.since(now)))),
        Some(RecordState::Archiving(..)) => (3, None),
        Some(RecordState::Acknowledged | RecordState::Archived) | None => (-1, None),
    };
    InFlightRecords {
        end_offset: partition.in_flight_offsets().end.0,
        available: summary.available,
        acquired: summary.acquired,
        archiving: summary.archiving,
        complete: summary.complete,
        is_window_full: summary.is_window_full,
        redelivered_total: summary.counts.redelivered,
        archived_total: summary.counts.archived,
        oldest_state,
        oldest_delivery_count: summary.oldest.as_ref().map_or(0, |oldest| oldest.delivery_count),
        oldest_member_id: lock.map(|(member, _)| member.to_string()).unwrap_or_default(),
        oldest_lock_left_ms: optional_millis(lock.map(|(_, left)| left)),
    }
}
