//! The findings and gauges of damage, repairs and the scrub.

use std::ops::Range;
use std::sync::Arc;

use broker_core::copy_search::Source;
use broker_partitions::dirs::DirIndex;
use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::repairs::Obstacle;
use broker_state::Node;
use findings::{Code, Finding};
use ids::Offset;
use observe::Collected;
use text::list::join_first;
use text::shell::shell_operand;
use text::times::format_duration;

use crate::scrub::Scrubber;

/// A dying disk damages many replicas, and a few examples show that.
const LISTED_MAX: usize = 100;
const NAMED_MAX: usize = 5;
/// One bad block may be chance.
const SUSPICIOUS_DAMAGE: usize = 3;

/// Returns the findings. They name a topic only if `is_visible` accepts it.
pub fn findings(node: &Node, scrubber: &Scrubber, is_visible: impl Fn(&str) -> bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut running = Vec::new();
    for (id, repair) in node.partitions.repairs.all() {
        let Some(handle) = node.partitions.get(id) else {
            continue;
        };
        let since_ms = node.clock.wall().0 - node.now().since(repair.since).as_millis() as i64;
        let is_visible = is_visible(&handle.name.topic);
        let obstacles = repair.state.lock().obstacles.clone();
        match obstacles.first() {
            Some(_) if findings.len() == LISTED_MAX => {}
            Some(obstacle) => findings.push(blocked(node, &handle, obstacle, is_visible).since_ms(since_ms)),
            // A gap has its own finding.
            None if handle.log.damaged_segments().is_empty() => {}
            None => running.push(is_visible.then_some(handle)),
        }
    }
    if !running.is_empty() {
        findings.push(repairing(node, &running));
    }
    findings.extend((0..node.dirs.count()).filter_map(|dir| damaging_disk(node, DirIndex(dir))));
    findings.extend(overdue_scrub(node, scrubber));
    findings
}

/// Collects the gauges.
pub fn collect(node: &Node, scrubber: &Scrubber, collected: &mut Collected) {
    collected.gauge(
        "millrace_broker_damaged_replicas",
        "Replicas that cannot read some of their records until they are repaired.",
        node.partitions.damaged_replicas().len() as f64,
    );
    collected.gauge(
        "millrace_broker_scrub_age_seconds",
        "Time since the start of the last scrub cycle that has checked every log. 0 before the first cycle starts.",
        scrubber.age().map_or(0.0, |(age, _)| age.as_secs_f64()),
    );
}

/// Says why a repair does not finish.
pub(crate) fn describe(obstacle: &Obstacle) -> String {
    match obstacle {
        Obstacle::NoCopy { offsets, unavailable } if unavailable.is_empty() => {
            format!("no replica has an intact copy of the offsets {}", list_offsets(offsets))
        }
        Obstacle::NoCopy { offsets, unavailable } => format!(
            "only {} may have an intact copy of the offsets {}, and cannot be read",
            join_first(unavailable.iter().map(source_name), NAMED_MAX),
            list_offsets(offsets)
        ),
        Obstacle::CompactedDifferently => {
            "the other replicas have compacted the damaged offsets differently, and none in the ISR has an intact log to copy"
                .to_owned()
        }
        Obstacle::Disk(cause) => cause.clone(),
    }
}

pub(crate) fn source_name(source: &Source) -> String {
    match source {
        Source::Replica(broker) => format!("broker {broker}"),
        Source::ObjectStore => "the object store".to_owned(),
    }
}

fn list_offsets(offsets: &[Range<Offset>]) -> String {
    join_first(
        offsets
            .iter()
            .map(|range| format!("{} to {}", range.start, range.end.0 - 1)),
        NAMED_MAX,
    )
}

fn blocked(node: &Node, handle: &PartitionHandle, obstacle: &Obstacle, is_visible: bool) -> Finding {
    let id = node.id;
    if !is_visible {
        let summary =
            format!("broker {id} cannot repair its damaged replica of a topic that you may not describe");
        return (Finding::new(Code::ReplicaDamaged, summary).broker(id.0))
            .step("run this command as a principal that may describe every topic");
    }
    let name = &handle.name;
    let summary = format!(
        "broker {id} cannot repair its damaged replica of {name}: {}",
        describe(obstacle)
    );
    let mut finding = Finding::new(Code::ReplicaDamaged, summary)
        .broker(id.0)
        .partitions([(&*name.topic, name.partition)]);
    if let Some(segment) = handle.log.damaged_segments().into_iter().next() {
        finding = finding.cause(segment.reason);
    }
    let skip = format!("millrace loss skip {}", shell_operand(&name.to_string()));
    let preview = format!("`{skip}` shows what consumers would miss");
    match obstacle {
        // Only a leader can skip records, and its followers then do the same.
        Obstacle::NoCopy { unavailable, .. } if unavailable.is_empty() && !handle.is_leader() => {
            finding.step("follow the advice in the finding about its leader; this repair then continues by itself")
        }
        Obstacle::NoCopy { .. } | Obstacle::CompactedDifferently if !handle.is_leader() => finding.step(
            "run the partition's other brokers on this release or a later one, and resolve any finding about its leader; this \
             repair then continues by itself",
        ),
        Obstacle::NoCopy { unavailable, .. } if unavailable.is_empty() => finding
            .step(format!("consumers wait at those offsets, and can seek past them; {preview}"))
            .last_resort(format!("run `{skip} --execute`"), "the records at those offsets"),
        Obstacle::NoCopy { unavailable, .. } => finding
            .step(format!(
                "make {} reachable, on this release or a later one; the repair then continues by itself",
                join_first(unavailable.iter().map(source_name), NAMED_MAX)
            ))
            .last_resort(
                format!("if that copy is gone for good, run `{skip} --without-missing-brokers --execute`"),
                "the records at those offsets",
            ),
        Obstacle::CompactedDifferently => finding
            .step("bring another replica back into the ISR; the repair then continues by itself")
            .last_resort(
                format!("run `{skip} --execute`, which mixes the two logs"),
                "deletions: a key that was deleted may have its old value again",
            ),
        Obstacle::Disk(_) => finding.step(format!(
            "if the disk is full, free the space of one segment, and the repair continues by itself; otherwise repair or \
             replace the disk, and restart broker {id}"
        )),
    }
}

/// `replicas` has `None` for those that may not be named.
fn repairing(node: &Node, replicas: &[Option<Arc<PartitionHandle>>]) -> Finding {
    let visible = || replicas.iter().flatten();
    let names = match visible().next() {
        Some(_) => join_first(visible().map(|handle| &handle.name), NAMED_MAX),
        None => "a topic that you may not describe".to_owned(),
    };
    let summary = format!("broker {} is repairing its damaged replica of {names}", node.id);
    let mut finding = Finding::new(Code::ReplicaRepairing, summary)
        .broker(node.id.0)
        .partitions(visible().map(|handle| (&*handle.name.topic, handle.name.partition)))
        .step("wait until it is repaired, and stop no other broker of that partition before then");
    if let Some(segment) = visible().find_map(|handle| handle.log.damaged_segments().into_iter().next()) {
        finding = finding.cause(segment.reason);
    }
    finding
}

fn damaging_disk(node: &Node, dir: DirIndex) -> Option<Finding> {
    let count = node.partitions.repairs.recent_damage(dir, node.now());
    if count < SUSPICIOUS_DAMAGE {
        return None;
    }
    let id = node.id;
    let path = node.dirs.path(dir).display();
    let summary = format!("{count} files in {path} of broker {id} were found damaged within a day");
    let finding = Finding::new(Code::DiskDamaging, summary)
        .broker(id.0)
        .step(format!("run `millrace log scrub --broker {id}` to find the rest, and look for errors of that disk in the kernel's log"))
        .step(format!("if the damage continues, run `millrace broker drain {id}` and replace the disk"));
    Some(finding)
}

fn overdue_scrub(node: &Node, scrubber: &Scrubber) -> Option<Finding> {
    let (age, interval) = scrubber.age()?;
    // A cycle that takes its whole interval ends just in time.
    if age <= interval.saturating_mul(2) {
        return None;
    }
    let summary = format!(
        "the scrub of broker {} has not checked all logs for {}, although log.scrub.interval.ms is {}",
        node.id,
        format_duration(age.as_millis() as i64),
        format_duration(interval.as_millis() as i64)
    );
    let finding = Finding::new(Code::ScrubOverdue, summary).broker(node.id.0).step(
        "if the broker was down, wait for the cycle to end; otherwise raise log.scrub.io.max.bytes.per.second, or \
         log.scrub.interval.ms",
    );
    Some(finding)
}
