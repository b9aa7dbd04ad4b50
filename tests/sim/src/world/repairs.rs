//! Follows damaged disks until they are whole again, crashes a broker during its repair, and reads every replica at the end.
//!
//! This module must judge a replica by its files, and not by what its broker reports.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use host::{Disk, SimDisk};
use ids::{BrokerId, Offset, PartitionId, ProducerId};
use local_log::Log;
use metadata::image::Image;
use metadata::loss::{Loss, LossScope};
use wire::batch::{Batch, EndTxnMarker};

use super::pending_damage::PendingCrash;
use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::observation::{Observation, StoredBatch};
use crate::plan::Fault;
use crate::rng::Rng;
use crate::segment_files::offsets_of;
use crate::watch::stored_batch;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// A few more changes than it takes to write a segment and swap it in.
const CHANGES_MAX: u64 = 32;

impl World {
    /// Counts a disk as damaged until its logs are whole and back in the ISR.
    pub(super) fn on_damaged(&mut self, broker: i32) {
        if self.corrupted.insert(broker) {
            self.queue
                .schedule(self.now + CHECK_INTERVAL, WorldEvent::CheckRepair(broker));
        }
        self.observe(&Observation::BitRot {
            broker: BrokerId(broker),
        });
    }

    pub(super) fn check_repair(&mut self, broker: i32) {
        if !self.corrupted.contains(&broker) {
            return;
        }
        let is_complete = self.brokers[&broker].process.as_ref().is_some_and(|process| {
            let mut replicas = process.partitions();
            replicas.all(|(.., log)| log.gaps().is_empty())
        });
        if !is_complete
            || !self.is_in_every_isr(broker, &self.latest_image)
            || self.segment_files[&broker].has_damage().unwrap_or(true)
        {
            return self
                .queue
                .schedule(self.now + CHECK_INTERVAL, WorldEvent::CheckRepair(broker));
        }
        self.corrupted.remove(&broker);
        self.log_trace(format!("the disks of broker {broker} are whole again"));
        self.observe(&Observation::DamageGone {
            broker: BrokerId(broker),
        });
    }

    pub(super) fn track_committed(&mut self, partition: PartitionId, batches: &[StoredBatch]) {
        if let Some(batch) = batches.last() {
            let end = self.committed_ends.entry(partition).or_default();
            *end = batch.last.next().max(*end);
        }
    }

    /// A leader's disk may damage a batch that no follower has yet. Only an operator can give that up.
    pub(super) fn end_run_if_uncopied_batch_is_lost(&mut self, image: &Image) {
        let is_uncopied = |(scope, loss): (&LossScope, &Loss)| {
            let (LossScope::Partition(partition), Some(offsets)) = (scope, &loss.offsets) else {
                return false;
            };
            let committed_end = self.committed_ends.get(partition).copied().unwrap_or_default();
            let has_only_damaged_copies = image.partition(*partition).is_some_and(|state| {
                state.leader.is_some() && state.isr.iter().all(|broker| self.corrupted.contains(&broker.0))
            });
            committed_end.0 <= offsets.start && loss.cause.contains("are damaged") && has_only_damaged_copies
        };
        if image.losses.iter().any(is_uncopied) {
            self.log_trace(
                "the run ends, because the only copy of an uncommitted batch is damaged".to_owned(),
            );
            self.done = true;
        }
    }

    /// Damages a replica. Its broker crashes at a write, sync or rename of the repair, or soon after it.
    pub(super) fn plan_repair_crash(&mut self, broker: i32, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "repair-crash");
        let me = BrokerId(broker);
        let (partition, _) = self.pick_replicated_partition(|state| state.isr.contains(&me), &mut rng)?;
        let description = self.rot_committed_batch(me, partition, &mut Vec::new(), &mut rng)?;
        let crash = PendingCrash {
            fault,
            partition,
            is_counting: false,
        };
        self.cancel_repair_crash(broker);
        self.pending_crashes.insert(broker, crash);
        Some(description)
    }

    /// Call it after each step of a broker.
    pub(super) fn crash_during_repair(&mut self, broker: i32) {
        let Some(crash) = self.pending_crashes.get(&broker) else {
            return;
        };
        let fault = crash.fault;
        let changes = ((fault.entropy >> 32) % CHANGES_MAX) as u32;
        if !crash.is_counting {
            let log = self.log_of(BrokerId(broker), crash.partition);
            // The cleaner writes files with the same names.
            let log = log.filter(|log| log.view().is_damaged());
            if log.is_some_and(|log| self.segment_files[&broker].is_being_rewritten(log.dir())) {
                self.start_counting(broker, fault, changes);
            }
            return;
        }
        let has_stopped = |disk: &SimDisk| disk.exists(Path::new("/data")).is_err();
        if !self.disks[&broker].iter().any(has_stopped) {
            return;
        }
        let stopped_at = self.disks[&broker].iter().find_map(SimDisk::resume);
        self.cancel_repair_crash(broker);
        if let Some(stopped_at) = stopped_at
            && let Some(ended) = self.lose_power(broker, fault)
        {
            self.coverage.hit(Mark::CrashDuringRepair);
            self.log_trace(format!(
                "{ended} after {changes} changes since its repair began, at {stopped_at:?}"
            ));
        }
    }

    fn start_counting(&mut self, broker: i32, fault: Fault, changes: u32) {
        if !self.may_kill(broker) {
            return self.cancel_repair_crash(broker);
        }
        // The process still finishes the step in which its disk stops.
        self.may_exit.insert((broker, Some(fault.entropy)));
        self.observe(&Observation::DiskFailed {
            broker: BrokerId(broker),
        });
        self.disks[&broker]
            .iter()
            .for_each(|disk| disk.fail_after(changes));
        self.pending_crashes
            .entry(broker)
            .and_modify(|crash| crash.is_counting = true);
    }

    pub(super) fn cancel_repair_crash(&mut self, broker: i32) {
        if let Some(crash) = self.pending_crashes.remove(&broker) {
            self.may_exit.remove(&(broker, Some(crash.fault.entropy)));
            for disk in &self.disks[&broker] {
                disk.resume();
            }
        }
    }

    /// Describes a replica that still needs a repair.
    pub(super) fn unrepaired_replica(&self) -> Option<String> {
        if !self.plan.has_damage() {
            return None;
        }
        self.replicas().find_map(|(broker, partition, log)| {
            let problem = match self.segment_files[&broker.0].read(log.dir(), Offset::ZERO) {
                Err(error) => error.to_string(),
                Ok(_) if !log.gaps().is_empty() => format!("it has the gaps {:?}", log.gaps()),
                Ok(segments) => {
                    let mut segments = segments.into_iter();
                    let file = segments.find(|file| file.has_detectable_damage(log.log_start()))?;
                    format!("{} is damaged at {:?}", file.path.display(), file.damaged)
                }
            };
            Some(format!("broker {broker} has not repaired {partition}: {problem}"))
        })
    }

    /// Reports the files of every replica to the checkers.
    pub(super) fn report_replica_files(&mut self) {
        if !self.plan.has_damage() {
            return;
        }
        let mut observations = Vec::new();
        for (broker, partition, log) in self.replicas() {
            let segments = self.segment_files[&broker.0].read(log.dir(), Offset::ZERO);
            let segments = segments.expect("the files were read just before").into_iter();
            let mut batches: Vec<Batch> = segments
                .flat_map(|segment| segment.batches)
                .map(|(_, batch)| batch)
                .collect();
            let offsets = log.view().local_start()..log.bounds().high_watermark;
            batches.retain(|batch| offsets.start < offsets_of(batch).end);
            let is_compacted = self.is_compacted(partition);
            let corrupt = batches.iter().find(|batch| batch.check().is_err());
            observations.push(Observation::ReplicaFiles {
                broker,
                partition,
                offsets,
                is_compacted,
                corrupt: corrupt.map(|batch| offsets_of(batch).start),
                unlisted_abort: find_unlisted_abort(log, &batches),
                batches: (batches
                    .iter()
                    .filter_map(|batch| stored_batch(batch, is_compacted)))
                .collect(),
            });
        }
        for observation in observations {
            self.observe(&observation);
        }
    }

    fn is_compacted(&self, partition: PartitionId) -> bool {
        let topic = self.latest_image.topics.get(&partition.topic);
        topic.is_some_and(|topic| crate::setup::is_compacted(&self.plan, &topic.name))
    }

    fn replicas(&self) -> impl Iterator<Item = (BrokerId, PartitionId, &Log)> {
        self.brokers.iter().flat_map(|(id, slot)| {
            let replicas = slot.process.iter().flat_map(|process| process.partitions());
            replicas.map(|(partition, _, log)| (BrokerId(*id), partition, log))
        })
    }
}

/// Returns the offset of an aborted batch that a `read_committed` consumer of this log would not be told to skip.
fn find_unlisted_abort(log: &Log, batches: &[Batch]) -> Option<Offset> {
    let view = log.view();
    let mut open: BTreeMap<ProducerId, Offset> = BTreeMap::new();
    for batch in batches
        .iter()
        .filter(|batch| batch.header.attributes.is_transactional())
    {
        let producer = ProducerId(batch.header.producer_id);
        if !batch.header.attributes.is_control() {
            if batch.header.record_count > 0 {
                open.entry(producer).or_insert(offsets_of(batch).start);
            }
        } else if let Some(first) = open.remove(&producer)
            && EndTxnMarker::from_batch(batch).is_some_and(|marker| !marker.committed)
        {
            let listed = view.aborted_transactions(offsets_of(batch).start, log.log_end());
            let mut listed = listed.unwrap_or_default().into_iter();
            if !listed.any(|aborted| aborted.producer == producer && aborted.first_offset <= first) {
                return Some(first);
            }
        }
    }
    None
}
