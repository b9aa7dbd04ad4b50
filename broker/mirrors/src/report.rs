//! Describes the mirrors for tools and metrics.

use std::time::Duration;

use broker_state::Node;
use grpc::v1::{MirrorPartitionReport, MirrorReport, MirrorTopicReport};
use ids::PartitionId;
use metadata::image::Image;
use metadata::mirror::Mirror;

use super::state::{RunningMirror, RunningMirrors};

/// A failover at either side causes problems for a few seconds. Only longer ones need an operator.
const PROBLEM_AGE_MIN: Duration = Duration::from_secs(15);
/// A lost source affects every partition, topic and group, and a few examples show that.
const EXAMPLES_MAX: usize = 20;

/// The partitions that a report lists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// Some of those that need an operator.
    Examples,
    All,
}

/// Describes all mirrors.
pub fn describe_all(
    node: &Node,
    mirrors: &RunningMirrors,
    image: &Image,
    detail: Detail,
) -> Vec<MirrorReport> {
    let describe = |(name, mirror)| describe(node, mirrors, image, name, mirror, detail);
    image.mirrors.by_name.iter().map(describe).collect()
}

fn describe(
    node: &Node,
    mirrors: &RunningMirrors,
    image: &Image,
    name: &String,
    mirror: &Mirror,
    detail: Detail,
) -> MirrorReport {
    let running = mirrors.lock().get(name).cloned();
    let mut sync = running
        .as_ref()
        .map(|mirror| mirror.last_sync.lock().clone())
        .unwrap_or_default();
    sync.problems.truncate(EXAMPLES_MAX);
    let is_mirrored = |id: &PartitionId| {
        image
            .mirrors
            .topics
            .get(&id.topic)
            .is_some_and(|topic| topic.mirror == *name)
    };
    let led = image.lookup().led_by(node.id).filter(is_mirrored);
    let partitions = led.filter_map(|id| describe_partition(node, image, running.as_deref(), id));
    let mut report = MirrorReport {
        name: name.clone(),
        mirror: mirror.encode_without_secrets(),
        problems: sync.problems,
        local_acls: sync.local_acls,
        was_forced: image
            .mirrors
            .promotions
            .get(name)
            .is_some_and(|promotion| promotion.is_forced),
        ..MirrorReport::default()
    };
    if detail == Detail::Examples {
        report.partitions = partitions
            .filter(|partition| partition.needs_operator)
            .take(EXAMPLES_MAX)
            .collect();
        return report;
    }
    let topics = image.mirrors.topics_of(name).map(|id| {
        let offsets = image
            .mirrors
            .promotion_of(id)
            .and_then(|promotion| promotion.offsets.get(&id));
        MirrorTopicReport {
            name: image.topics[&id].name.clone(),
            partitions: u32::try_from(image.topics[&id].partitions.len()).unwrap_or(u32::MAX),
            promotion_offsets: offsets
                .into_iter()
                .flatten()
                .map(|offset| offset.map_or(-1, |known| known.0))
                .collect(),
        }
    });
    MirrorReport {
        partitions: partitions.collect(),
        topics: topics.collect(),
        group_offsets_checksum: sync.offsets_checksum,
        groups: sync.groups,
        active_source_groups: sync.active_source_groups,
        local_groups: sync.local_groups,
        ..report
    }
}

fn describe_partition(
    node: &Node,
    image: &Image,
    running: Option<&RunningMirror>,
    id: PartitionId,
) -> Option<MirrorPartitionReport> {
    let handle = node.partitions.get(id).filter(|handle| handle.is_leader())?;
    let bounds = handle.log.bounds();
    let mut report = MirrorPartitionReport {
        topic: handle.name.topic.clone(),
        partition: handle.name.partition,
        high_watermark: bounds.high_watermark.0,
        log_start: bounds.log_start.0,
        is_writable: !handle.snapshot.load().assignment.is_mirror,
        has_open_transaction: bounds.last_stable < bounds.high_watermark,
        ..MirrorPartitionReport::default()
    };
    let mut stop = if report.is_writable {
        None
    } else {
        image.mirrors.stopped.get(&id).copied()
    };
    let mut stale_from = image.mirrors.stale.get(&id).copied();
    let partitions = running.map(|mirror| mirror.partitions.lock());
    if let Some(led) = partitions.as_ref().and_then(|all| all.get(&id)) {
        let progress = led.state.progress();
        report.source_start = progress.source.map_or(0, |source| source.log_start.0);
        report.source_end = progress.source.map(|source| source.high_watermark.0);
        report.lag = progress.lag(bounds.high_watermark);
        report.lag_ms = progress
            .lag_time(node.clock.wall().0)
            .and_then(|lag| u64::try_from(lag.as_millis()).ok());
        report.is_verified = led.state.is_verified();
        if let Some((problem, since)) = &progress.problem {
            report.problem = Some(problem.to_string());
            report.needs_operator = node.now().since(*since) >= PROBLEM_AGE_MIN;
        }
        stop = stop.or(led.state.stop_cause());
        stale_from = stale_from.or(led.state.stale_from());
    }
    report.stale_from = stale_from.map(|offset| offset.0);
    if let Some(from) = stale_from
        && !report.is_writable
        && !report.needs_operator
    {
        report.problem = Some(format!(
            "it may keep keys that the source has deleted, because the source had compacted offsets from {from} on \
             when the mirror was behind by more than half of delete.retention.ms"
        ));
        report.needs_operator = true;
    }
    if let Some(cause) = stop {
        report.problem = Some(cause.to_string());
        report.is_stopped = true;
        report.needs_operator = true;
    }
    Some(report)
}
