//! Scrubs one log, a segment at a time, at a limited rate.

use std::sync::Arc;
use std::time::Duration;

use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::repairs::RepairStep;
use broker_state::Node;
use ids::Offset;
use local_log::{LogFault, SegmentScan};

use crate::lane;

/// A larger read would delay the disk's other requests.
const STEP_BYTES: u32 = 256 << 10;
/// The least that a step counts towards the rate, because a small file costs a disk about as much as this.
const STEP_COST_BYTES_MIN: u32 = 64 << 10;

/// The position of the scrub in one log.
pub(super) struct Walk {
    pub handle: Arc<PartitionHandle>,
    /// The base offset of the segment that is being read, or the offset from which to look for the next one.
    pub offset: Offset,
    /// The segments from here on were written after the walk began.
    end: Offset,
    scan: Option<SegmentScan>,
}

/// The result of one step.
#[derive(Default)]
pub(super) struct Step {
    pub checked_bytes: u32,
    pub damage: Vec<String>,
    pub is_done: bool,
}

impl Step {
    pub(super) fn done() -> Step {
        Step {
            is_done: true,
            ..Step::default()
        }
    }

    /// Returns the time that the step must take at this rate.
    pub(super) fn duration_at(&self, bytes_per_second: u64) -> Duration {
        let cost_bytes = self.checked_bytes.max(STEP_COST_BYTES_MIN);
        Duration::from_secs(cost_bytes.into()).div_f64(bytes_per_second as f64)
    }
}

impl Walk {
    pub(super) fn new(handle: Arc<PartitionHandle>, offset: Offset) -> Walk {
        Walk {
            end: handle.log.bounds().log_end,
            handle,
            offset,
            scan: None,
        }
    }

    pub(super) async fn step(&mut self, node: &Node) -> Result<Step, LogFault> {
        let is_served = node
            .partitions
            .get(self.handle.id)
            .is_some_and(|current| Arc::ptr_eq(&current, &self.handle));
        if !is_served || self.handle.log.size_bytes() == 0 {
            return Ok(Step::done());
        }
        let log = self.handle.log.clone();
        let scan = match self.scan.take() {
            Some(scan) => Some(scan),
            None => {
                let offset = self.offset;
                task::run_blocking(move || log.scan_segment(offset)).await?
            }
        };
        let Some(mut scan) = scan.filter(|scan| scan.base() < self.end) else {
            return self.check_sidecars(node).await;
        };
        self.offset = scan.base();
        let advance = move || {
            let checked_bytes = scan.advance(STEP_BYTES)?;
            Ok::<_, LogFault>(if scan.is_done() || scan.has_found_damage() {
                (checked_bytes, None, scan.finish())
            } else {
                (checked_bytes, Some(scan), None)
            })
        };
        let (checked_bytes, unfinished, damage) = task::run_blocking(advance).await?;
        node.metrics.storage.scrubbed_bytes.inc_by(checked_bytes.into());
        self.scan = unfinished;
        if self.scan.is_none() {
            self.offset = self.offset.next();
        }
        if damage.is_some() {
            // The repair is then registered before the scrub counts as done.
            lane::call(&self.handle, RepairStep::Review).await;
        }
        Ok(Step {
            checked_bytes,
            damage: damage.into_iter().collect(),
            is_done: false,
        })
    }

    async fn check_sidecars(&self, node: &Node) -> Result<Step, LogFault> {
        let log = self.handle.log.clone();
        let topic = self.handle.id.topic;
        let mut damage = Vec::new();
        for sidecar in task::run_blocking(move || log.damaged_sidecars(topic)).await? {
            let rewritten =
                lane::call(&self.handle, |reply| RepairStep::RewriteSidecar(sidecar, reply)).await;
            if let Some(path) = rewritten.flatten() {
                node.metrics.storage.damaged_files.inc();
                node.partitions
                    .repairs
                    .count_damage(self.handle.dir(), node.now());
                damage.push(format!("{} is damaged", path.display()));
            }
        }
        Ok(Step {
            checked_bytes: 0,
            damage,
            is_done: true,
        })
    }
}
