//! One file of one broker is removed, cut short, zeroed or has a bit flipped.
//!
//! A file that holds records, or says whose they are, counts as lost data for the guarantee. Any other file may be damaged on
//! any broker, and must cost nothing. Segments are only removed or cut, because [`super::bit_rot`] changes their bytes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use host::{Disk, EntryKind, OpenMode, SimDisk};
use ids::BrokerId;

use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::NodeId;
use crate::observation::Observation;
use crate::plan::{Fault, FaultKind};
use crate::rng::Rng;

const LOG_DIR: &str = "/data";
const FILE_BYTES_MAX: u64 = 64 << 20;
const PAGE_BYTES: usize = 4096;
/// The ends of the names of the files that a broker can do without.
const DERIVED: [&str; 7] = [
    "index",
    "-offset-checkpoint",
    "committed-epoch-checkpoint",
    "txnindex-checkpoint",
    "checkpoint-checksums",
    "delete-horizon",
    "scrub-checkpoint",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Damage {
    Removed,
    Cut,
    Zeroed,
    Flipped,
}

impl World {
    /// Stops or kills a broker, or stops all of them. The file is damaged when the broker starts again.
    pub(super) fn plan_file_damage(&mut self, broker: i32, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "before the damage");
        let how = match rng.below(3) {
            0 => self
                .kill(NodeId::Broker(broker), fault.duration)
                .then_some("is killed")?,
            1 => self.stop(broker).then_some("stops")?,
            _ => {
                for other in self.brokers.keys().copied().collect::<Vec<_>>() {
                    let at = if other == broker {
                        self.now + fault.duration / 20
                    } else {
                        self.now
                    };
                    self.queue.schedule(at, WorldEvent::Stop(other));
                }
                "stops after all others"
            }
        };
        self.pending_damage.insert(broker, fault);
        Some(format!(
            "broker {broker} {how}, and one of its files will be damaged"
        ))
    }

    /// Damages a file of a broker that is about to start, if that is planned.
    pub(super) fn apply_file_damage(&mut self, broker: i32) {
        let Some(fault) = self.pending_damage.remove(&broker) else {
            return;
        };
        if self.healed {
            return;
        }
        let mut rng = Rng::new(fault.entropy, "file damage");
        let disk = self.pick_disk(broker, fault);
        let may_lose_data = self.may_lose_disk(broker);
        let Some(path) = pick_file(&disk, may_lose_data, &mut rng) else {
            return;
        };
        // Without its checkpoint too, nothing shows that a transaction index is missing.
        let loses_checkpoints = self
            .plan
            .faults
            .iter()
            .any(|other| other.kind == FaultKind::LoseCheckpoints);
        if loses_checkpoints && path.to_string_lossy().ends_with(".txnindex") {
            return;
        }
        let damage = *rng.pick(damage_kinds(&disk, &path));
        if apply(&disk, &path, damage, &mut rng).is_err() {
            return;
        }
        if !is_derived(&path) {
            self.lost_data.insert(broker, self.brokers[&broker].boot);
            self.observe(&Observation::FileLost {
                broker: BrokerId(broker),
            });
        }
        self.observe(&Observation::FileDamaged {
            broker: BrokerId(broker),
        });
        self.coverage.hit(Mark::FileDamaged);
        self.log_trace(format!("{} of broker {broker} is {damage:?}", path.display()));
    }
}

fn is_derived(path: &Path) -> bool {
    DERIVED.iter().any(|end| path.to_string_lossy().ends_with(end))
}

fn damage_kinds(disk: &SimDisk, path: &Path) -> &'static [Damage] {
    let entries = disk.list(Path::new(LOG_DIR)).unwrap_or_default();
    let has_journal = entries.iter().any(|entry| entry.name.ends_with(".journal"));
    match path.extension().and_then(|extension| extension.to_str()) {
        // The replay would leave a hole in a segment that was cut, and such a log waits for an operator.
        Some("log") if has_journal => &[Damage::Removed],
        Some("log") => &[Damage::Removed, Damage::Cut],
        // A broker does not start with a damaged `meta.properties`.
        Some("properties") => &[Damage::Removed],
        _ => &[
            Damage::Removed,
            Damage::Cut,
            Damage::Zeroed,
            Damage::Flipped,
            Damage::Flipped,
        ],
    }
}

/// Picks a kind of file first, so that the many indexes do not crowd out the checkpoints. Half are segments or time indexes.
fn pick_file(disk: &SimDisk, may_lose_data: bool, rng: &mut Rng) -> Option<PathBuf> {
    let mut by_kind: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    let mut dirs = vec![PathBuf::from(LOG_DIR)];
    while let Some(dir) = dirs.pop() {
        for entry in disk.list(&dir).ok()? {
            let path = dir.join(&entry.name);
            if entry.kind == EntryKind::Directory {
                // Stray directories and those pending deletion have a suffix.
                dirs.extend((!entry.name.contains('.')).then_some(path));
            } else if entry.size_bytes > 0 && (may_lose_data || is_derived(&path)) {
                let kind = entry.name.trim_start_matches(|c: char| c.is_ascii_digit());
                by_kind.entry(kind.to_owned()).or_default().push(path);
            }
        }
    }
    let kinds: Vec<&Vec<PathBuf>> = by_kind.values().collect();
    let favoured = by_kind.get(*rng.pick(&[".log", ".log", ".timeindex"]));
    let files = match favoured {
        Some(files) if rng.per_mille(500) => files,
        _ if kinds.is_empty() => return None,
        _ => rng.pick(&kinds),
    };
    Some(rng.pick(files).clone())
}

fn apply(disk: &SimDisk, path: &Path, damage: Damage, rng: &mut Rng) -> std::io::Result<()> {
    let mut bytes = disk.read_file(path, FILE_BYTES_MAX)?;
    let at = rng.below(bytes.len() as u64) as usize;
    match damage {
        Damage::Removed => {
            disk.remove_file(path)?;
            return disk.sync_dir(path.parent().unwrap_or(path));
        }
        Damage::Cut => bytes.truncate(at),
        Damage::Zeroed => {
            let page = bytes.chunks_mut(PAGE_BYTES).nth(at / PAGE_BYTES);
            page.expect("the position is within the file").fill(0);
        }
        Damage::Flipped => {
            let (at, bit) = digit_to_flip(&bytes, rng).unwrap_or((at, rng.below(8)));
            bytes[at] ^= 1 << bit;
        }
    }
    let file = disk.open(path, OpenMode::Write)?;
    file.write_at(&bytes, 0)?;
    file.set_len(bytes.len() as u64)?;
    // Another fault may fail this sync, and the file is damaged all the same.
    let _ = file.sync_data();
    Ok(())
}

/// Picks a low bit of a digit in a text file, because most other changes would only make it unreadable.
fn digit_to_flip(bytes: &[u8], rng: &mut Rng) -> Option<(usize, u64)> {
    let digits: Vec<usize> = (0..bytes.len())
        .filter(|at| bytes[*at].is_ascii_digit())
        .collect();
    (bytes.is_ascii() && !digits.is_empty()).then(|| (*rng.pick(&digits), rng.below(3)))
}
