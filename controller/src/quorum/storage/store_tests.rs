//! Tests of what a store retains after a restart, a power loss or corruption.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use host::{Disk, OpenMode, OsDisk};
use openraft::EntryPayload;
use openraft::storage::{IOFlushed, RaftLogStorage};
use proptest::prelude::*;

use super::crash_test_store::CrashTestStore;
use super::log_backend::{COMMITTED, LoadedLog, LogBackend, LogContents, PURGED, VOTE, WriteBatch};
use super::log_store::{LogStore, StoreOpenError};
use super::mem_backend::MemMedium;
use super::reserve::DiskReserve;
use super::sled_backend::SledBackend;
use crate::quorum::types::{CommittedLeader, Entry, LogId, Proposal};

fn payloads(count: u8) -> Vec<Bytes> {
    (0..count).map(|n| Bytes::from(vec![n; 40])).collect()
}

fn disk() -> Arc<dyn Disk> {
    Arc::new(OsDisk)
}

fn open(dir: &Path) -> CrashTestStore {
    CrashTestStore::open(&disk(), dir).unwrap()
}

fn sled(path: &Path) -> SledBackend {
    SledBackend::open(&disk(), path, DiskReserve::new(disk(), path.parent().unwrap())).unwrap()
}

fn indexes(store: &CrashTestStore) -> Vec<u64> {
    store.entries().iter().map(|(index, _)| *index).collect()
}

#[test]
fn a_store_that_is_still_open_is_not_replaced_by_a_copy() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = open(dir.path());
    first.append(payloads(3)).wait().unwrap();

    assert!(CrashTestStore::open(&disk(), dir.path()).is_err());

    first.append(payloads(1)).wait().unwrap();
    drop(first);
    assert_eq!(indexes(&open(dir.path())), [0, 1, 2, 3]);
}

#[test]
fn acknowledged_writes_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = open(dir.path());
    first.append(payloads(9)).wait().unwrap();
    first.vote(4).wait().unwrap();
    first.purge(3).wait().unwrap();
    first.truncate(7).wait().unwrap();
    first.append(payloads(1)).wait().unwrap();
    drop(first);

    let again = open(dir.path());

    assert_eq!(indexes(&again), [4, 5, 6, 7]);
    assert_eq!(again.entries()[3].1, payloads(1)[0]);
    assert_eq!(again.voted_term(), Some(4));
}

#[test]
fn entry_larger_than_a_sled_value_round_trips() {
    let dir = tempfile::tempdir().unwrap();
    let large = Bytes::from((0..1_000_000_u32).flat_map(u32::to_be_bytes).collect::<Vec<_>>());
    let mut first = open(dir.path());
    first.append(payloads(2)).wait().unwrap();
    first.append([large.clone()]).wait().unwrap();
    first.append(payloads(2)).wait().unwrap();
    drop(first);

    let again = open(dir.path());

    assert_eq!(again.entries()[2], (2, large));
    assert_eq!(indexes(&again), [0, 1, 2, 3, 4]);
    let values_of_their_own = OsDisk.list(&dir.path().join("raft/blobs"));
    assert_eq!(
        values_of_their_own.map(|files| files.len()).unwrap_or(0),
        0,
        "such files are never synced"
    );
}

#[test]
fn a_store_that_lost_its_tail_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let medium = MemMedium::default();
    let checkpoint = dir.path().join("floor");
    let mut first = CrashTestStore::open_with_backend(medium.open(), &OsDisk, &checkpoint).unwrap();
    first.append(payloads(5)).wait().unwrap();
    drop(first);
    let lost = WriteBatch {
        truncate_from: Some(4),
        ..WriteBatch::default()
    };
    medium.open().apply(&lost).unwrap();

    let rejected = CrashTestStore::open_with_backend(medium.open(), &OsDisk, &checkpoint)
        .err()
        .unwrap();

    assert!(
        rejected
            .to_string()
            .contains("ends at 3, but entries up to 4 were synced")
    );
}

#[test]
fn store_that_lost_its_vote_or_all_data_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let checkpoint = dir.path().join("floor");
    let mut first =
        CrashTestStore::open_with_backend(MemMedium::default().open(), &OsDisk, &checkpoint).unwrap();
    first.vote(3).wait().unwrap();
    drop(first);

    let rejected = CrashTestStore::open_with_backend(MemMedium::default().open(), &OsDisk, &checkpoint);

    assert!(matches!(rejected, Err(StoreOpenError::Corrupt(_))));
}

#[test]
fn a_store_without_its_checkpoint_is_damaged_unless_it_is_new() {
    let dir = tempfile::tempdir().unwrap();
    let medium = MemMedium::default();
    let mut first =
        CrashTestStore::open_with_backend(medium.open(), &OsDisk, &dir.path().join("floor")).unwrap();
    first.append(payloads(1)).wait().unwrap();
    drop(first);

    let rejected = CrashTestStore::open_with_backend(medium.open(), &OsDisk, &dir.path().join("another"));

    assert!(matches!(rejected, Err(StoreOpenError::Corrupt(_))));
}

#[test]
fn gap_in_the_log_is_corruption() {
    let medium = MemMedium::default();
    let entry = |index: u64| (index, Bytes::from_static(b"x"));
    let holed = WriteBatch {
        append: vec![entry(1), entry(3)],
        ..WriteBatch::default()
    };
    medium.open().apply(&holed).unwrap();

    let rejected = medium.open().load().unwrap_err();

    assert_eq!(
        rejected.to_string(),
        "gap in the log: entry 1 is followed by entry 3"
    );
}

#[test]
fn flipped_bit_never_causes_silent_data_loss() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = open(dir.path());
    first.append(payloads(200)).wait().unwrap();
    drop(first);
    let db = OsDisk.open(&dir.path().join("raft/db"), OpenMode::Write).unwrap();
    let mut at = db.len().unwrap() / 2;
    let mut byte = [0];
    while byte == [0] {
        at -= 1;
        db.read_exact_at(&mut byte, at).unwrap();
    }
    db.write_at(&[byte[0] ^ 0x10], at).unwrap();

    match CrashTestStore::open(&disk(), dir.path()) {
        Err(_) => {}
        Ok(storage) => assert_eq!(storage.entries().len(), 200),
    }
}

/// A way to corrupt one file.
type Corruption = fn(&Path) -> io::Result<()>;

fn corruptions() -> [(&'static str, Corruption); 6] {
    let flipped: Corruption = |file| {
        let mut bytes = std::fs::read(file)?;
        // Corrupt written bytes, because unwritten ones may hold anything.
        let written = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        bytes[written / 2] ^= 0x40;
        std::fs::write(file, bytes)
    };
    let shortened: Corruption = |file| {
        let bytes = std::fs::read(file)?;
        std::fs::write(file, &bytes[..bytes.len() / 3])
    };
    let zeroed: Corruption = |file| {
        let mut bytes = std::fs::read(file)?;
        let written = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        bytes[written / 4..=written / 2].fill(0);
        std::fs::write(file, bytes)
    };
    [
        ("flipped", flipped),
        ("shortened", shortened),
        ("zeroed", zeroed),
        ("emptied", |file| std::fs::write(file, [])),
        ("gone", |file| std::fs::remove_file(file)),
        ("a folder", |file| {
            std::fs::remove_file(file)?;
            std::fs::create_dir(file)
        }),
    ]
}

/// Only a store that is reported as corrupt is replaced. Any other open error would stop the controller at every start.
#[test]
fn file_damage_is_reported_as_corruption_or_is_harmless() {
    let whole = tempfile::tempdir().unwrap();
    for round in 0..2 {
        // Open the store twice, so that sled creates all of its files.
        let mut store = open(whole.path());
        store.append(payloads(200)).wait().unwrap();
        store.vote(round + 1).wait().unwrap();
    }
    let mut names = vec!["floor".to_owned()];
    let files = OsDisk.list(&whole.path().join("raft")).unwrap().into_iter();
    names.extend(
        files
            .filter(|file| file.name != "blobs")
            .map(|file| format!("raft/{}", file.name)),
    );
    assert!(
        names.iter().any(|name| name.starts_with("raft/snap.")),
        "{names:?}"
    );

    for name in &names {
        for (how, damage) in corruptions() {
            let copy = tempfile::tempdir().unwrap();
            OsDisk.create_dir_all(&copy.path().join("raft")).unwrap();
            for name in &names {
                std::fs::copy(whole.path().join(name), copy.path().join(name)).unwrap();
            }
            damage(&copy.path().join(name)).unwrap();

            match CrashTestStore::open(&disk(), copy.path()) {
                Ok(storage) => assert_eq!(
                    (storage.entries().len(), storage.voted_term()),
                    (400, Some(2)),
                    "{name} {how}"
                ),
                Err(StoreOpenError::Corrupt(_)) => {}
                Err(fault) => panic!("{name} {how}: {fault}"),
            }
        }
    }
}

/// Regression test: creating and deleting topics filled the 5,000 entries that are otherwise retained with large
/// batches.
#[tokio::test]
async fn entries_covered_by_a_snapshot_are_purged_by_size() {
    let dir = tempfile::tempdir().unwrap();
    let checkpoint = dir.path().join("floor");
    let mut store = LogStore::open(MemMedium::default().open(), &OsDisk, &checkpoint).unwrap();
    let large = Proposal(Bytes::from(vec![1; 1024 * 1024]));
    let entries = (0..8).map(|index| Entry {
        log_id: LogId::new(CommittedLeader::new(1), index),
        payload: EntryPayload::Normal(large.clone()),
    });
    store.append(entries, IOFlushed::noop()).await.unwrap();

    assert_eq!(store.purgeable_index(6, 5_000), Some(2), "4 MiB stay behind it");
    assert_eq!(store.purgeable_index(3, 5_000), None);
    assert_eq!(store.purgeable_index(3, 2), Some(1), "two entries stay");
}

#[test]
fn interrupted_startup_is_not_corruption() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = open(dir.path());
    first.append(payloads(9)).wait().unwrap();
    drop(first);
    for notes in [
        "snap.0000000000000001.generating",
        "snap.FFFFFFFFFFFFFFFF.generating",
    ] {
        std::fs::write(dir.path().join("raft").join(notes), []).unwrap();
    }

    assert_eq!(open(dir.path()).entries().len(), 9);
}

/// A backend whose next syncs fail, after which it is unusable until it is rebuilt.
struct FailingBackend {
    store: SledBackend,
    syncs_to_fail: Arc<AtomicU32>,
    rebuilds_to_fail: u32,
    failed: bool,
}

impl LogBackend for FailingBackend {
    fn load(&mut self) -> io::Result<LoadedLog> {
        self.store.load()
    }

    fn apply(&mut self, batch: &WriteBatch) -> io::Result<()> {
        if self.failed {
            Err(io::Error::other("it failed before"))
        } else {
            self.store.apply(batch)
        }
    }

    fn sync(&mut self) -> io::Result<()> {
        let fails = |left: u32| left.checked_sub(1);
        let failing = self
            .syncs_to_fail
            .try_update(Ordering::SeqCst, Ordering::SeqCst, fails);
        self.failed |= failing.is_ok();
        if self.failed {
            Err(io::Error::other("the sync failed"))
        } else {
            self.store.sync()
        }
    }

    fn rebuild(&mut self, contents: &LogContents) -> io::Result<()> {
        if self.rebuilds_to_fail > 0 {
            self.rebuilds_to_fail -= 1;
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.store.rebuild(contents)?;
        self.failed = false;
        Ok(())
    }
}

#[test]
fn store_is_rebuilt_after_a_failed_sync_before_acknowledging() {
    let dir = tempfile::tempdir().unwrap();
    let syncs_to_fail = Arc::new(AtomicU32::new(0));
    let store = FailingBackend {
        store: sled(&dir.path().join("raft")),
        syncs_to_fail: syncs_to_fail.clone(),
        // The disk is also briefly full.
        rebuilds_to_fail: 2,
        failed: false,
    };
    let mut test_store =
        CrashTestStore::open_with_backend(store, &OsDisk, &dir.path().join("floor")).unwrap();
    test_store.append(payloads(5)).wait().unwrap();
    syncs_to_fail.store(1, Ordering::SeqCst);

    test_store.append(payloads(2)).wait().unwrap();
    test_store.vote(3).wait().unwrap();
    test_store.truncate(6).wait().unwrap();
    drop(test_store);

    let again = open(dir.path());
    assert_eq!(indexes(&again), [0, 1, 2, 3, 4, 5]);
    assert_eq!(again.voted_term(), Some(3));
}

#[test]
fn rebuilt_store_has_the_same_contents_and_is_smaller() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft");
    let mut store = sled(&path);
    let mut contents = LogContents::default();
    for first in (0..6_000_u64).step_by(1_000) {
        let batch = WriteBatch {
            purge_upto: first.checked_sub(1),
            append: (first..first + 1_000)
                .map(|index| (index, Bytes::from(vec![7; 2_000])))
                .collect(),
            meta: vec![(VOTE, Bytes::from_static(b"a vote"))],
            ..WriteBatch::default()
        };
        store.apply(&batch).unwrap();
        store.sync().unwrap();
        contents.apply(&batch);
    }
    let before = store.size_bytes();

    store.rebuild(&contents).unwrap();

    assert_eq!(store.load().unwrap(), contents.to_loaded());
    store.sync().unwrap();
    assert!(
        store.size_bytes() < before / 2,
        "{before} bytes, and {} now",
        store.size_bytes()
    );
    drop(store);
    assert_eq!(sled(&path).load().unwrap(), contents.to_loaded());
    assert_eq!(
        OsDisk.list(dir.path()).unwrap().len(),
        1,
        "nothing is left of the old one"
    );
}

#[derive(Clone, Debug)]
enum Step {
    Append(u8, u16),
    Truncate(u8),
    Purge(u8),
    Meta(u8),
    Reopen,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (1..20_u8, 0..20_000_u16).prop_map(|(count, size)| Step::Append(count, size)),
        1 => (0..10_u8).prop_map(Step::Truncate),
        1 => (0..30_u8).prop_map(Step::Purge),
        1 => any::<u8>().prop_map(Step::Meta),
        1 => Just(Step::Reopen),
    ]
}

/// Returns the batch for a step, and updates the first and the next index.
fn batch_of(step: &Step, first: &mut u64, next: &mut u64) -> WriteBatch {
    let mut batch = WriteBatch::default();
    match step {
        Step::Append(count, size) => {
            for n in 0..*count {
                batch
                    .append
                    .push((*next, Bytes::from(vec![n; usize::from(*size)])));
                *next += 1;
            }
        }
        Step::Truncate(back) => {
            *next = next.saturating_sub(u64::from(*back)).max(*first);
            batch.truncate_from = Some(*next);
        }
        Step::Purge(by) => {
            let upto = *first + u64::from(*by);
            if upto < *next {
                *first = upto + 1;
                batch.purge_upto = Some(upto);
            }
        }
        Step::Meta(value) => {
            let value = Bytes::from(vec![*value; 3]);
            batch.meta = vec![(VOTE, value.clone()), (PURGED, value.clone()), (COMMITTED, value)];
        }
        Step::Reopen => {}
    }
    batch
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn sled_backend_matches_the_memory_backend_across_reopens(
        steps in proptest::collection::vec(step(), 1..40),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("raft");
        let mut memory = MemMedium::default().open();
        let mut sled = self::sled(&path);
        let (mut first, mut next) = (0, 0);
        for step in steps {
            let batch = batch_of(&step, &mut first, &mut next);
            memory.apply(&batch).unwrap();
            sled.apply(&batch).unwrap();
            sled.sync().unwrap();
            if matches!(step, Step::Reopen) {
                drop(sled);
                sled = self::sled(&path);
                sled.load().unwrap();
            }
        }
        let expected = memory.load().unwrap();
        let mut current = sled.load().unwrap();
        current.meta.sort();
        // A chunk that extends beyond the purge point stays whole, so purged entries may remain.
        current.entries.retain(|(index, _)| first <= *index);
        prop_assert_eq!(current.entries, expected.entries);
        prop_assert_eq!(current.meta, expected.meta);
    }
}
