//! Tests of the backup format.

use ids::MetadataOffset;
use proptest::collection::vec;
use proptest::prelude::*;

use super::format::seal;
use super::*;
use metadata::snapshot::snapshot_records;

/// The encoding of [`example`] in version 1. Every later release must read it.
const GOLDEN: &str = "894d52420d0a1a0a000000010000000000000049a413b8cc\
                      0000000473686f7000000005666972737400000005302e312e300000019b76daa800000000000000\
                      002a00000000000000030000000000000002000000046f6e650a0000000374776f1aa3284e";

fn example() -> Backup {
    Backup {
        cluster_id: "shop".into(),
        founding_id: "first".into(),
        release: "0.1.0".into(),
        created_ms: 1_767_225_600_000,
        position: position(3, 42),
        records: vec![Bytes::from_static(b"one\n"), Bytes::from_static(b"two")],
    }
}

fn position(term: u64, offset: i64) -> SnapshotHeader {
    SnapshotHeader {
        next_offset: MetadataOffset(offset),
        last_term: Term(term),
    }
}

fn decode(bytes: &[u8]) -> Result<Backup, BackupError> {
    Backup::decode(&Bytes::copy_from_slice(bytes))
}

/// Returns a file with valid checksums around any body.
fn sealed(body: &[u8], version: u32) -> Bytes {
    seal([&[0; PREAMBLE_BYTES], body].concat(), version)
}

fn example_body() -> Vec<u8> {
    let file = example().encode();
    file[PREAMBLE_BYTES..file.len() - 4].to_vec()
}

#[test]
fn version_1_has_the_golden_bytes() {
    let byte = |at| u8::from_str_radix(&GOLDEN[at..at + 2], 16).unwrap();
    let golden: Vec<u8> = (0..GOLDEN.len()).step_by(2).map(byte).collect();

    assert_eq!(example().encode(), golden);
    assert_eq!(decode(&golden), Ok(example()));
}

#[test]
fn every_truncation_is_reported_as_one() {
    let file = example().encode();

    assert_eq!(decode(&[]), Err(BackupError::Empty));
    for length in 1..file.len() {
        let error = decode(&file[..length]).unwrap_err();
        assert!(
            matches!(error, BackupError::Truncated { .. }),
            "{length}: {error}"
        );
    }
}

#[test]
fn every_flipped_bit_is_reported_as_damage() {
    let file = example().encode();

    for bit in 0..8 * file.len() {
        let mut flipped = file.to_vec();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let error = decode(&flipped).unwrap_err();
        assert!(matches!(error, BackupError::Damaged(_)), "{bit}: {error}");
    }
}

#[test]
fn two_concatenated_backups_are_rejected() {
    let error = decode(&example().encode().repeat(2)).unwrap_err();

    assert!(error.to_string().contains("longer"), "{error}");
}

#[test]
fn a_copy_in_text_mode_is_recognized() {
    let file = example().encode();
    let latin1: String = file.iter().map(|byte| char::from(*byte)).collect();
    let to_bytes = |text: String| text.chars().map(|c| u8::try_from(c).unwrap()).collect::<Vec<_>>();
    let utf16 = "\u{feff}".encode_utf16().chain(latin1.encode_utf16());

    for copy in [
        to_bytes(latin1.replace('\n', "\r\n")),
        to_bytes(latin1.replace("\r\n", "\n")),
        to_bytes(latin1.replace("\r\n", "\n").replace('\n', "\r\n")),
        String::from_utf8_lossy(&file).as_bytes().to_vec(),
        latin1.as_bytes().to_vec(),
        utf16.flat_map(u16::to_le_bytes).collect(),
    ] {
        assert_eq!(decode(&copy), Err(BackupError::CopiedAsText), "{copy:x?}");
    }
}

#[test]
fn other_files_are_named() {
    assert_eq!(
        decode(b"\x1f\x8b\x08\0\0\0"),
        Err(BackupError::Compressed("gzip"))
    );
    assert_eq!(decode(b"MRSNAP01 and more"), Err(BackupError::NotABackup));
    assert_eq!(decode(b"node.id=1\r\n"), Err(BackupError::NotABackup));
    assert_eq!(decode(&[0; 4096]), Err(BackupError::NotABackup));
    assert_eq!(
        decode(&sealed(b"anything", 2)),
        Err(BackupError::UnknownVersion(2))
    );
}

#[test]
fn huge_lengths_and_counts_under_a_valid_checksum_allocate_nothing() {
    let (cluster_id_length, count, record_length) = (0..4, 50..58, 58..62);

    for field in [cluster_id_length, count, record_length] {
        let mut body = example_body();
        body[field].fill(0xff);
        assert!(matches!(decode(&sealed(&body, 1)), Err(BackupError::Damaged(_))));
    }
}

#[test]
fn the_records_replay_to_the_image_unless_one_is_unknown() {
    let feature = Record::FeatureLevelSet {
        name: "metadata.version".into(),
        level: 30,
    };
    let image = Image::from_snapshot(position(3, 42), [feature]).unwrap();
    let mut backup = Backup {
        records: snapshot_records(&image).map(|record| record.encode()).collect(),
        ..example()
    };
    assert_eq!(backup.image(), Ok(image));

    // Record type 9999, version 1.
    backup.records.push(Bytes::from_static(b"\x08\x8f\x4e\x10\x01"));

    let error = decode(&backup.encode()).unwrap().image().unwrap_err().to_string();
    assert!(
        error.contains("9999") && error.contains("release 0.1.0"),
        "{error}"
    );
}

#[test]
fn only_a_continuation_of_the_same_history_supersedes_a_backup() {
    let supersedes = |cluster_id: &str, founding_id: &str, term, offset| {
        let later = Backup {
            cluster_id: cluster_id.into(),
            founding_id: founding_id.into(),
            position: position(term, offset),
            ..example()
        };
        later.supersedes(&example())
    };
    let restored_term = recovery_term(Term(3), 0).0;

    assert!(supersedes("shop", "first", 3, 42));
    assert!(supersedes("shop", "first", 4, 50));
    assert!(supersedes("shop", "restored", restored_term, 20));
    assert!(supersedes("shop", "just restored", 3, 42));
    assert!(!supersedes("shop", "first", 3, 41));
    assert!(!supersedes("shop", "bootstrapped again", 9, 5_000));
    assert!(!supersedes("other", "first", restored_term, 50));
}

proptest! {
    #[test]
    fn any_backup_round_trips(
        (cluster_id, founding_id, release) in (".{1,30}", ".{0,30}", ".{0,10}"),
        (created_ms, term, offset) in (any::<i64>(), any::<u64>(), 0..i64::MAX),
        records in vec(vec(any::<u8>(), 0..200), 0..20),
    ) {
        let (position, records) = (position(term, offset), records.into_iter().map(Bytes::from).collect());
        let backup = Backup { cluster_id, founding_id, release, created_ms, position, records };
        prop_assert_eq!(Backup::decode(&backup.encode()), Ok(backup));
    }

    #[test]
    fn a_changed_body_under_a_valid_checksum_is_rejected_or_decoded_exactly(
        changes in vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        let mut body = example_body();
        for (at, byte) in changes {
            *at.get_mut(&mut body) = byte;
        }
        let file = sealed(&body, 1);
        match Backup::decode(&file) {
            Ok(backup) => prop_assert_eq!(backup.encode(), file),
            Err(error) => prop_assert!(matches!(error, BackupError::Damaged(_))),
        }
    }

    #[test]
    fn random_bytes_after_any_prefix_of_a_backup_are_rejected(
        kept in 0..PREAMBLE_BYTES + 8,
        noise in vec(any::<u8>(), 0..200),
    ) {
        prop_assert!(decode(&[&example().encode()[..kept], &noise[..]].concat()).is_err());
    }
}
