//! Tests the store under SIGKILL and corruption: a child process appends and is killed, and copies of its store are
//! damaged.
//!
//! Invariant: acknowledged entries survive a kill. A damaged store either has every acknowledged entry or fails to
//! open, and never has a gap. `STORE_KILL_ROUNDS` and `STORE_DAMAGE_ROUNDS` set the round counts, and `STORE_SEED` the
//! seed.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "it reports to a terminal"
)]

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;

use bytes::Bytes;
use controller::quorum::StoreOpenError;
use controller::quorum::storage::crash_test_store::CrashTestStore;
use host::{Disk, Entropy, OsDisk, SeededEntropy};

const WRITER: &str = "--write-until-killed";
const BATCH: u64 = 16;
const DAMAGE_BYTES_MAX: u64 = 9 * 1024;

fn disk() -> Arc<dyn Disk> {
    Arc::new(OsDisk)
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    if let [_, verb, dir] = &arguments[..]
        && verb == WRITER
    {
        write_until_killed(Path::new(dir));
    }
    let number = |name: &str, usual: u64| {
        let given = std::env::var(name).ok();
        given.map_or(usual, |text| {
            text.parse()
                .unwrap_or_else(|_| panic!("{name}={text} is no number"))
        })
    };
    let (kills, damages) = (number("STORE_KILL_ROUNDS", 12), number("STORE_DAMAGE_ROUNDS", 24));
    let rng = SeededEntropy::new(number("STORE_SEED", 1));
    let mut tally = Tally::default();
    let dir = tempfile::tempdir().unwrap();
    let damages_per_kill = damages.div_ceil(kills.max(1));
    for round in 0..kills {
        let acknowledged = kill_writer(dir.path(), &rng);
        let store = CrashTestStore::open(&disk(), dir.path());
        let store =
            store.unwrap_or_else(|reason| panic!("round {round}: a killed store does not open: {reason}"));
        check(&store, acknowledged);
        tally.kills += 1;
        tally.entries = store.next_index();
        let (entry_count, next) = (store.entries().len() as u64, store.next_index());
        drop(store);
        for _ in 0..damages_per_kill.min(damages - tally.damages()) {
            corrupt_copy(dir.path(), next, entry_count, &rng, &mut tally);
        }
    }
    println!("{tally}");
    ExitCode::SUCCESS
}

#[derive(Default)]
struct Tally {
    kills: u64,
    entries: u64,
    rejected: u64,
    intact: u64,
}

impl Tally {
    fn damages(&self) -> u64 {
        self.rejected + self.intact
    }
}

impl std::fmt::Display for Tally {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "store: {} kills, {} entries acknowledged and there; {} damaged copies: {} refused, {} whole; \
             lost entries 0, holes 0",
            self.kills,
            self.entries,
            self.damages(),
            self.rejected,
            self.intact
        )
    }
}

/// Returns a payload that encodes its index. The length varies, and sometimes exceeds one sled value.
fn payload(index: u64) -> Bytes {
    let length = match index % 97 {
        0 => 40_000,
        other => 60 + 7 * usize::try_from(other).unwrap(),
    };
    let mut bytes = index.to_be_bytes().to_vec();
    bytes.resize(length, u8::try_from(index % 251).unwrap());
    Bytes::from(bytes)
}

/// Appends forever, and prints each durable index to standard output.
fn write_until_killed(dir: &Path) -> ! {
    let mut store = CrashTestStore::open(&disk(), dir).unwrap();
    let mut out = std::io::stdout();
    let mut vote = store.voted_term().unwrap_or_default();
    loop {
        let first = store.next_index();
        store.append((first..first + BATCH).map(payload)).wait().unwrap();
        writeln!(out, "{}", first + BATCH - 1).unwrap();
        out.flush().unwrap();
        if first.is_multiple_of(BATCH * 8) {
            vote += 1;
            store.vote(vote).wait().unwrap();
        }
        if first.is_multiple_of(BATCH * 32) && first > 2_000 {
            store.purge(first - 1_000).wait().unwrap();
        }
    }
}

/// Starts a writer, kills it after a random number of batches, and returns the last index that it reported as durable.
fn kill_writer(dir: &Path, rng: &SeededEntropy) -> u64 {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args([WRITER.as_ref(), dir.as_os_str()])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let batches = 1 + rng.below(200);
    let mut acknowledged = 0;
    for _ in 0..batches {
        acknowledged = lines
            .next()
            .expect("the writer writes until it is killed")
            .unwrap()
            .parse()
            .unwrap();
    }
    child.kill().unwrap();
    child.wait().unwrap();
    // Complete lines in the pipe were written before the kill. The last line may be truncated.
    for line in lines {
        if let Ok(index) = line.unwrap().parse::<u64>()
            && acknowledged + BATCH == index
        {
            acknowledged = index;
        }
    }
    acknowledged
}

fn check(store: &CrashTestStore, acknowledged: u64) {
    let entries = store.entries();
    assert!(
        acknowledged < store.next_index(),
        "entry {acknowledged} was acknowledged, and the log ends before {}",
        store.next_index()
    );
    for pair in entries.windows(2) {
        assert_eq!(pair[0].0 + 1, pair[1].0, "a hole in the log");
    }
    for (index, bytes) in &entries {
        assert_eq!(*bytes, payload(*index), "entry {index} is not what was written");
    }
}

/// Corrupts a copy of the store, half of the time at its tail, and opens it.
fn corrupt_copy(dir: &Path, next: u64, entry_count: u64, rng: &SeededEntropy, tally: &mut Tally) {
    let copied = tempfile::tempdir().unwrap();
    let copy = copied.path();
    copy_all(dir, copy);
    let is_tail = rng.below(2) == 0;
    let path = if is_tail {
        copy.join("raft/db")
    } else {
        let files = OsDisk.list(&copy.join("raft")).unwrap();
        let files: Vec<_> = files.iter().filter(|file| file.size_bytes > 0).collect();
        let at = usize::try_from(rng.below(files.len() as u64)).unwrap();
        copy.join("raft").join(&files[at].name)
    };
    let mut bytes = std::fs::read(&path).unwrap();
    let damage = usize::try_from(1 + rng.below(DAMAGE_BYTES_MAX)).unwrap();
    // The file may end in preallocated space, so find the last written byte.
    let written = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 1);
    let end = if is_tail {
        written
    } else {
        usize::try_from(1 + rng.below(written as u64)).unwrap()
    };
    let from = end.saturating_sub(damage);
    match rng.below(3) {
        0 => bytes.truncate(from),
        1 => bytes[from..end].fill(0),
        _ => rng.fill(&mut bytes[from..end]),
    }
    std::fs::write(&path, bytes).unwrap();
    match without_panic_output(|| CrashTestStore::open(&disk(), copy)) {
        Err(StoreOpenError::Corrupt(_)) => tally.rejected += 1,
        Err(fault) => panic!("{} was damaged, and that is not told: {fault}", path.display()),
        Ok(store) => {
            check(&store, next - 1);
            assert!(
                entry_count <= store.entries().len() as u64,
                "entries are gone from a store that opened"
            );
            tally.intact += 1;
        }
    }
}

/// Suppresses panic output. Sled may panic on a damaged store, which is converted to an error.
fn without_panic_output<T>(open: impl FnOnce() -> T) -> T {
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    let opened = open();
    std::panic::set_hook(hook);
    opened
}

fn copy_all(from: &Path, to: &Path) {
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            std::fs::create_dir_all(&target).unwrap();
            copy_all(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}
