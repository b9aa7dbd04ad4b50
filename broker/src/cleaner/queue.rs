//! Which log is cleaned next (L-36), and what becomes of those that cannot be (L-43).
//!
//! Must not: give two threads logs of one name: a topic that is made anew has the files' names of the old one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{Moment, PartitionId};
use partition_log::{CleaningError, LogFault, TopicPartition};
use tokio::sync::oneshot;
use tracing::{error, info};

use super::round::{DueLog, Outcome};
use crate::node::Node;
use crate::storage::cleaning::Uncleanable;
use crate::storage::event::{Event, LaneHandle};
use crate::storage::hosted::Hosted;

/// Bounds of the pause before a log is tried again; it doubles with each failure.
const TRIED_AGAIN: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(600));

pub(super) struct Queue {
    lanes: Vec<LaneHandle>,
    /// As they were found at the last look, the most urgent last.
    due: Vec<DueLog>,
    at_work: BTreeSet<TopicPartition>,
    failed: BTreeMap<PartitionId, Failed>,
}

struct Failed {
    pause: Duration,
    until: Moment,
}

impl Queue {
    pub(super) fn new(lanes: Vec<LaneHandle>) -> Queue {
        Queue {
            lanes,
            due: Vec::new(),
            at_work: BTreeSet::new(),
            failed: BTreeMap::new(),
        }
    }

    /// The log to clean now. [`Queue::ended`] follows.
    pub(super) fn next(&mut self, node: &Node) -> Option<DueLog> {
        if self.due.is_empty() {
            self.look(node);
        }
        while let Some(due) = self.due.pop() {
            if self.at_work.insert(due.hosted.name.clone()) {
                return Some(due);
            }
        }
        None
    }

    fn look(&mut self, node: &Node) {
        let asked = self.lanes.iter().map(|lane| {
            let (reply, dirts) = oneshot::channel();
            lane.send(Event::Dirt(reply));
            dirts
        });
        let asked: Vec<_> = asked.collect();
        let dirts = asked
            .into_iter()
            .flat_map(|dirts| dirts.blocking_recv().unwrap_or_default());
        let (now, mut wanting, mut dirtiest_ppm, mut overdue_ms) = (node.now(), BTreeSet::new(), 0, 0);
        for (id, dirt) in dirts {
            let Some(hosted) = node.partitions.get(id) else {
                continue;
            };
            if let Ok(dirt) = &dirt {
                dirtiest_ppm = dirtiest_ppm.max(dirt.dirty_ratio_ppm());
                overdue_ms = overdue_ms.max(dirt.overdue_ms);
                if dirt.reason.is_none() {
                    continue;
                }
            }
            wanting.insert(id);
            match dirt {
                _ if self.failed.get(&id).is_some_and(|failed| now < failed.until) => {}
                Ok(dirt) => self.due.push(DueLog { hosted, dirt }),
                Err(fault) => self.has_failed(node, &hosted, 0, &fault.into(), Duration::ZERO),
            }
        }
        self.due
            .sort_by_key(|due| (due.dirt.reason, due.dirt.dirty_ratio_ppm()));
        self.failed.retain(|id, _| wanting.contains(id));
        node.uncleanable.lock().retain(|id, _| wanting.contains(id));
        node.metrics.cleaner.looked(dirtiest_ppm, overdue_ms);
    }

    /// Returns whether that was the last one of those that were due.
    pub(super) fn ended(&mut self, node: &Node, due: &DueLog, outcome: Outcome, backoff: Duration) -> bool {
        let hosted = &due.hosted;
        self.at_work.remove(&hosted.name);
        match outcome {
            Outcome::Nothing => {}
            Outcome::Cleaned => {
                self.failed.remove(&hosted.id);
                if node.uncleanable.lock().remove(&hosted.id).is_some() {
                    info!(partition = %hosted.name, "the log is not uncleanable any more");
                }
            }
            Outcome::Failed(stop) => self.has_failed(node, hosted, due.dirt.dirty_bytes, &stop, backoff),
        }
        self.due.is_empty()
    }

    fn has_failed(
        &mut self,
        node: &Node,
        hosted: &Hosted,
        dirty_bytes: u64,
        stop: &CleaningError,
        backoff: Duration,
    ) {
        // Where the next topic of this name has taken it, the files went with the name, and the disk is well.
        if !node.dirs.has_name(&hosted.name, hosted.id.topic) {
            return;
        }
        if let CleaningError::Fault(fault) = stop
            && !matches!(fault, LogFault::Corrupt { .. })
        {
            node.dirs
                .report(hosted.dir(), "a log cannot be cleaned", &hosted.name, fault);
        }
        let pause = self
            .failed
            .get(&hosted.id)
            .map_or(backoff, |failed| failed.pause * 2);
        let pause = pause.clamp(TRIED_AGAIN.0, TRIED_AGAIN.1);
        let until = node.now().after(pause);
        self.failed.insert(hosted.id, Failed { pause, until });
        let uncleanable = Uncleanable {
            dir: hosted.dir(),
            dirty_bytes,
            why: format!("{stop}; {}", next_step(stop)).into(),
        };
        let why = Arc::clone(&uncleanable.why);
        let before = node.uncleanable.lock().insert(hosted.id, uncleanable);
        if before.is_none_or(|before| before.why != why) {
            error!(partition = %hosted.name, %why, "a log is uncleanable: it is served, and grows until that is mended");
        }
    }
}

fn next_step(stop: &CleaningError) -> &'static str {
    match stop {
        CleaningError::DiskFull | CleaningError::Fault(LogFault::DiskFull { .. }) => {
            "make room on that disk, up to segment.bytes"
        }
        CleaningError::RecordTooLarge { .. } | CleaningError::TooManyKeys { .. } => {
            "raise log.cleaner.dedupe.buffer.size"
        }
        CleaningError::Fault(LogFault::Corrupt { .. }) => {
            "where another replica is in sync, stop this broker, move the partition's directory away and start it again"
        }
        CleaningError::Fault(LogFault::Io { .. }) => "see to the disk, then restart this broker",
        CleaningError::Fault(LogFault::Exhausted { .. }) | CleaningError::Cancelled => {
            "it is tried again by itself"
        }
    }
}
