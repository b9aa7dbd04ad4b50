//! Silent corruption of one byte of a record, either in stored data or in the next batch written.
//!
//! For the durability guarantee such a disk counts as having lost data, so the fault hits fewer than
//! `min.insync.replicas` brokers and every acknowledged record stays intact on another ISR member. At the end the disk
//! is replaced by an empty one, as an operator would do. Batch headers are left alone: in Kafka's format the checksum
//! does not cover the offset and leader epoch, and a broker trusts the rest after a clean shutdown.

use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{Disk, EntryKind, SimDisk};
use ids::BrokerId;
use wire::batch::{Batches, HEADER_SIZE};

use crate::coverage::Mark;
use crate::message::NodeId;
use crate::observation::Observation;
use crate::plan::Fault;
use crate::rng::Rng;
use crate::streams::Address;

use super::{World, WorldEvent};

/// Far above the size of any log in the simulation.
const LOG_BYTES_MAX: u64 = 64 << 20;
/// Corruption near the end of a log meets more readers, so half of the faults target this many last batches.
const RECENT: usize = 4;

impl World {
    pub(super) fn inject_bit_rot(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_lose_data_unnoticed(broker) {
            return None;
        }
        let mut rng = Rng::new(fault.entropy, "rot");
        let disk = self.pick_disk(broker, fault);
        let bit = (rng.next_u64() % 8) as u8;
        let description = if rng.per_mille(500) {
            disk.corrupt_next_write(".log", bit);
            "the next batch".to_owned()
        } else {
            let (path, at) = pick_record_byte(&disk, &mut rng)?;
            disk.flip_bit(&path, at, bit).ok()?;
            format!("the byte at {at} of {}", path.display())
        };
        self.lost_data.insert(broker, self.brokers[&broker].boot);
        self.corrupted.insert(broker);
        self.observe(&Observation::BitRot {
            broker: BrokerId(broker),
        });
        Some(format!("the disk of broker {broker} damages {description}"))
    }

    /// Replaces a corrupted disk as soon as its data is no longer needed.
    pub(super) fn replace_disk(&mut self, broker: i32) {
        if !self.corrupted.contains(&broker) {
            return;
        }
        if !self.may_lose_data_unnoticed(broker) {
            let again = self.now + Duration::from_millis(500);
            return self.queue.schedule(again, WorldEvent::ReplaceDisk(broker));
        }
        self.crash(NodeId::Broker(broker), Duration::from_millis(200));
        self.empty_disk(broker);
        self.log_trace(format!("the damaged disk of broker {broker} is replaced"));
    }

    /// Records that a process reached a rare branch.
    pub(super) fn hit_mark(&mut self, by: Address, mark: Mark) {
        self.coverage.hit(mark);
        if let NodeId::Broker(id) = by.node
            && mark == Mark::TailLost
            && self.corrupted.contains(&id)
        {
            self.coverage.hit(Mark::CorruptionTruncated);
        }
    }
}

/// Picks a byte of a record in a random log on the disk.
fn pick_record_byte(disk: &SimDisk, rng: &mut Rng) -> Option<(PathBuf, u64)> {
    let mut files = Vec::new();
    let data = Path::new("/data");
    for dir in disk.list(data).ok()? {
        // Stray directories and those pending deletion have a suffix.
        if dir.kind != EntryKind::Directory || dir.name.contains('.') {
            continue;
        }
        let dir = data.join(dir.name);
        let logs = disk.list(&dir).ok()?.into_iter();
        let logs = logs.filter(|file| file.name.ends_with(".log") && file.size_bytes > 0);
        files.extend(logs.map(|file| dir.join(file.name)));
    }
    if files.is_empty() {
        return None;
    }
    let path = rng.pick(&files).clone();
    let bytes = disk.read_file(&path, LOG_BYTES_MAX).ok()?;
    let mut records = Vec::new();
    let mut begin = 0;
    for batch in Batches::new(bytes.into()).map_while(Result::ok) {
        let end = begin + batch.bytes.len() as u64;
        records.push((begin + HEADER_SIZE as u64, end));
        begin = end;
    }
    records.retain(|(begin, end)| begin < end);
    if rng.per_mille(500) {
        records.drain(..records.len().saturating_sub(RECENT));
    }
    if records.is_empty() {
        return None;
    }
    let (begin, end) = *rng.pick(&records);
    Some((path, rng.between(begin, end - 1)))
}
