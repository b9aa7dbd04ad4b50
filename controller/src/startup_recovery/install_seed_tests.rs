//! Tests of a start with a stored seed, including one that a crash interrupted.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use grpc::backup::Backup;
use grpc::v1;
use ids::{MetadataOffset, Term, Uuid};
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;

use super::tests::{copy, initialized_dir, recovery, settings};
use super::*;
use crate::restore::seed::{Seed, seed_path};

const CLUSTER_ID: &str = "AAAAAAAAAAAAAAAAAAAAAw";

fn seed(directory: DirectoryId) -> Seed {
    let header = v1::SeedHeader {
        founding: Uuid::from_random_bits(1 << 100).to_string(),
        term: 200_000,
        index: 700,
        voters: vec![v1::SeedVoter {
            id: 101,
            address: "127.0.0.1:9093".into(),
            directory: directory.to_string(),
        }],
        earlier: Vec::new(),
    };
    let backup = Backup {
        cluster_id: CLUSTER_ID.into(),
        founding_id: String::new(),
        release: "9.9.9".into(),
        created_ms: 0,
        position: SnapshotHeader {
            next_offset: MetadataOffset(42),
            last_term: Term(3),
        },
        records: vec![Record::AccessBegun.encode()],
    };
    Seed { header, backup }
}

/// Starts from the directory, and checks that it has the state of the seed and no seed file.
async fn assert_starts_restored(dir: &Path, seed: &Seed) {
    let settings = settings(dir, &[]);
    let mut opening = recovery(&settings);
    let DirectoryContents::Intact(storage) = opening.inspect().await.unwrap() else {
        panic!("a restored directory is not damaged");
    };
    let (state, (.., snapshot)) = (storage.log_state(), storage.latest_snapshot.clone().unwrap());
    assert_eq!((state.term, state.log_end), (200_001, 701));
    assert_eq!((snapshot.next_offset, snapshot.last_term), (42, 3));
    assert_eq!(snapshot.records, seed.backup.records);
    assert_eq!(opening.directory.cluster_id(), Some(CLUSTER_ID));
    assert_eq!(
        opening.directory.founding_id(),
        Some(seed.header.founding.as_str())
    );
    assert_eq!(
        opening.directory.id().to_string(),
        seed.header.voters[0].directory
    );
    assert!(!seed_path(dir).exists());
}

#[tokio::test]
async fn a_start_after_a_crash_at_any_step_ends_in_the_restored_state() {
    let root = tempfile::tempdir().unwrap();
    let [original, before, after] = ["original", "before", "after"].map(|name| root.path().join(name));
    let seed = seed(initialized_dir(&original).await);
    copy(&original, &before);
    seed.store(&before).unwrap();
    assert_eq!(
        fs::metadata(seed_path(&before)).unwrap().permissions().mode() & 0o777,
        0o600
    );
    copy(&before, &after);
    assert_starts_restored(&after, &seed).await;
    assert!(after.join("replaced-1").join(LOG_DIR).exists());

    // Each case has the directory whose log is in place, the one whose identity is, and the files that are missing.
    let snapshots = format!("{LOG_DIR}/snapshots");
    let crashes: [(&Path, &Path, &[&str]); 6] = [
        (&before, &before, &[LOG_DIR]),
        (&before, &before, &[LOG_DIR, SYNC_CHECKPOINT_FILE]),
        (&after, &before, &[&snapshots, SYNC_CHECKPOINT_FILE]),
        (&after, &before, &[]),
        (&after, &before, &["meta.properties"]),
        (&after, &after, &[]),
    ];
    for (number, (log, identity, missing)) in crashes.into_iter().enumerate() {
        let dir = root.path().join(number.to_string());
        copy(log, &dir);
        fs::copy(identity.join("meta.properties"), dir.join("meta.properties")).unwrap();
        for path in missing.iter().map(|name| dir.join(name)) {
            fs::remove_file(&path)
                .or_else(|_| fs::remove_dir_all(&path))
                .unwrap();
        }
        seed.store(&dir).unwrap();

        assert_starts_restored(&dir, &seed).await;
    }
    assert!(
        !root.path().join("5/replaced-2").exists(),
        "a seed is installed once"
    );
}

#[tokio::test]
async fn a_damaged_seed_stops_the_start_and_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    seed(initialized_dir(dir.path()).await).store(dir.path()).unwrap();
    let intact = fs::read(seed_path(dir.path())).unwrap();
    let settings = settings(dir.path(), &[]);

    for at in 0..intact.len() {
        let mut flipped = intact.clone();
        flipped[at] ^= 0x80;
        for damaged in [&flipped[..], &intact[..at]] {
            fs::write(seed_path(dir.path()), damaged).unwrap();
            let result = recovery(&settings).inspect().await;
            assert!(matches!(result, Err(RecoveryError::UnusableSeed(..))), "{at}");
        }
    }
    assert!(!dir.path().join("replaced-1").exists());
}

#[test]
fn a_seed_that_this_controller_cannot_start_from_is_rejected() {
    let rejection = |change: fn(&mut Seed)| {
        let mut seed = seed(DirectoryId(Uuid::from_random_bits(1 << 99)));
        change(&mut seed);
        seed.validate(ids::ControllerId(101), Some(CLUSTER_ID))
            .unwrap_err()
    };
    let future_level = |seed: &mut Seed| {
        let name = "metadata.version".into();
        seed.backup
            .records
            .push(Record::FeatureLevelSet { name, level: 999 }.encode());
    };

    assert!(rejection(|seed| seed.backup.cluster_id = "other".into()).contains("cluster.id="));
    assert!(rejection(future_level).contains("release 9.9.9"));
    assert!(rejection(|seed| seed.backup.records.push(vec![0xff].into())).contains("cannot replay"));
    assert!(rejection(|seed| seed.header.voters.clear()).contains("voter set"));
    assert!(rejection(|seed| seed.header.voters[0].id = -1).contains("voter set"));
    assert!(rejection(|seed| seed.header.founding.clear()).contains("founding ID"));
    assert!(rejection(|seed| seed.header.term = 3).contains("term"));
    assert!(rejection(|seed| seed.header.index = u64::MAX).contains("index"));
}
