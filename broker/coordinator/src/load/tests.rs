//! Loading logs that are compacted or corrupt.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use coordinator_core::{CoordinatorType, Settings, Shard};
use coordinator_shard::{Now, ReplyId};
use groups_core::{Effect, GroupValue, OffsetFetch, OffsetStability, OffsetValue, Record, Reply, Request};
use host::{Disk as _, SeededEntropy, SimDisk, WallMs};
use ids::Offset;
use local_log::{CleanupPolicy, Log, LogConfig, LogHost, OpenOptions};
use wire::batch::{BatchBuilder, BatchHeader, HEADER_SIZE, update_checksum};
use wire::codec::Codec;

use super::replay::{LoadError, LoadOptions, LoadedLog, ReplayWatch, read};

const SETTINGS: Settings = Settings {
    groups: GROUPS,
    share: share_groups_core::Settings::DEFAULT,
    transactions: transactions_core::Settings {
        timeout_ms_max: 1,
        abort_interval: Duration::MAX,
        id_expiration_ms: 1,
        expiry_interval: Duration::MAX,
        defer_timeout: Duration::ZERO,
    },
};

const GROUPS: groups_core::Settings = groups_core::Settings {
    initial_rebalance_delay: Duration::ZERO,
    session_timeout_ms_min: 1,
    session_timeout_ms_max: 2,
    members_max: 1,
    offset_metadata_units_max: 1,
    offsets_retention: Duration::MAX,
    expiry_interval: Duration::MAX,
    consumer: groups_core::ConsumerSettings::DEFAULT,
    share: groups_core::ShareSettings::DEFAULT,
    streams: groups_core::StreamsSettings::DEFAULT,
};

/// The batch attribute bit that marks a delete horizon.
const DELETE_HORIZON: i16 = 1 << 6;

fn offset(partition: i32, offset: Option<i64>) -> Record {
    Record::Offset {
        group: "g".into(),
        topic: "t".into(),
        partition,
        value: offset.map(|offset| OffsetValue {
            offset,
            ..OffsetValue::default()
        }),
    }
}

fn group(name: &str, value: Option<GroupValue>) -> Record {
    Record::Group {
        group: name.into(),
        value,
    }
}

/// Builds a compacted batch of originally ten records, from the remaining records and their offset deltas.
fn cleaned(base: i64, codec: Codec, remaining: &[(i32, Record)]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(codec).base_offset(base).leader_epoch(0);
    for (delta, record) in remaining {
        let (key, value) =
            coordinator_core::encoding::encode(&coordinator_core::Record::Group(record.clone())).unwrap();
        builder.append_at(*delta, 0, Some(&key), value.as_deref(), &[]);
    }
    let mut bytes = builder.build().to_vec();
    if remaining.is_empty() {
        bytes.truncate(HEADER_SIZE);
    }
    // Set the batch length, which excludes the first 12 bytes, and the last offset delta.
    let length = i32::try_from(bytes.len() - 12).unwrap();
    bytes[8..12].copy_from_slice(&length.to_be_bytes());
    bytes[23..27].copy_from_slice(&9_i32.to_be_bytes());
    let mut header = BatchHeader::parse(&bytes).unwrap();
    header.attributes.0 |= DELETE_HORIZON;
    bytes[..HEADER_SIZE].copy_from_slice(&header.to_bytes());
    update_checksum(&mut bytes);
    bytes
}

/// Builds a log from segments and their base offsets.
fn log_of(disk: &SimDisk, segments: &[(i64, Vec<u8>)]) -> Log {
    let disk = disk.clone();
    let dir = Path::new("/logs/__consumer_offsets-0");
    disk.create_dir_all(dir).unwrap();
    for (base, bytes) in segments {
        // An empty segment is only recognized if it has index files.
        for (kind, bytes) in [("log", &bytes[..]), ("index", &[]), ("timeindex", &[])] {
            host::replace_file(&disk, &dir.join(format!("{base:020}.{kind}")), bytes).unwrap();
        }
    }
    let host = LogHost {
        disk: Arc::new(disk),
        entropy: Arc::new(SeededEntropy::new(1)),
    };
    let config = LogConfig {
        cleanup: CleanupPolicy::Compact,
        ..LogConfig::default()
    };
    Log::open(&host, dir, config, OpenOptions::default(), WallMs(0))
        .unwrap()
        .0
}

fn options(skipped: &[i64]) -> LoadOptions {
    LoadOptions {
        kind: CoordinatorType::Groups,
        settings: SETTINGS,
        read_bytes: 100,
        skipped: skipped
            .iter()
            .map(|offset| Offset(*offset)..=Offset(*offset))
            .collect(),
    }
}

fn load(log: &Log, options: &LoadOptions) -> Result<LoadedLog, LoadError> {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let watch: ReplayWatch = Arc::new(|_| ());
    runtime.block_on(read(
        &log.view(),
        options,
        |_| Box::pin(futures::stream::empty()),
        &watch,
    ))
}

/// Returns the committed offsets of group `g` by partition.
fn committed(shard: &mut Shard) -> Vec<(i32, i64)> {
    let Shard::Groups(shard) = shard else {
        panic!("no groups")
    };
    let all = Request::Fetch(OffsetFetch {
        group: "g".into(),
        topics: None,
        stability: OffsetStability::Any,
        member: None,
    });
    match &shard.step(groups_core::Event::Request(ReplyId(0), all), Now::default())[..] {
        [
            Effect::Reply {
                reply: Reply::Fetch(Ok(topics)),
                ..
            },
        ] => {
            let partitions = topics.iter().flat_map(|topic| &topic.partitions);
            partitions
                .map(|(index, value)| (*index, value.as_ref().unwrap().offset))
                .collect()
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn compacted_log_loads_completely_with_any_read_size() {
    let first = [(2, offset(0, Some(5))), (7, offset(1, Some(6)))];
    let tombstones = [(0, offset(9, None)), (4, group("gone", None))];
    let last = [
        (1, group("g", Some(GroupValue::default()))),
        (3, offset(1, None)),
        (5, offset(2, Some(7))),
    ];
    let log = log_of(
        &SimDisk::new(),
        &[
            (0, Vec::new()),
            (
                20,
                [cleaned(30, Codec::None, &first), cleaned(50, Codec::None, &[])].concat(),
            ),
            (70, Vec::new()),
            (
                80,
                [
                    cleaned(80, Codec::Gzip, &[]),
                    cleaned(90, Codec::Gzip, &tombstones),
                ]
                .concat(),
            ),
            (120, cleaned(130, Codec::Lz4, &last)),
            (200, Vec::new()),
        ],
    );

    for read_bytes in [1, 100, 200, u32::MAX] {
        let options = LoadOptions {
            read_bytes,
            ..options(&[])
        };
        let LoadedLog { mut shard, end, .. } = load(&log, &options).unwrap();

        assert_eq!((end, shard.count()), (Offset(200), 1));
        assert_eq!(committed(&mut shard), [(0, 5), (2, 7)]);
    }
}

#[test]
fn a_load_is_retried_after_an_io_error() {
    let disk = SimDisk::new();
    let log = log_of(&disk, &[(0, cleaned(0, Codec::None, &[(0, offset(0, Some(5)))]))]);

    disk.set_broken(true);
    assert!(matches!(load(&log, &options(&[])), Err(LoadError::Disk(_))));
    disk.set_broken(false);
    assert_eq!(committed(&mut load(&log, &options(&[])).unwrap().shard), [(0, 5)]);
}

/// Returns a batch with one offset of group `g` that has a version from the future.
fn undecodable(base: i64, partition: i32) -> Vec<u8> {
    let (key, _) =
        coordinator_core::encoding::encode(&coordinator_core::Record::Group(offset(partition, None)))
            .unwrap();
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base).leader_epoch(0);
    builder.append(0, Some(&key), Some(&[0, 99]), &[]);
    builder.build().to_vec()
}

fn log_with_undecodable_offset(later: &[(i32, Record)]) -> Log {
    let before = [
        (0, offset(0, Some(5))),
        (1, offset(1, Some(6))),
        (2, group("other", Some(GroupValue::default()))),
    ];
    let batches = [
        cleaned(0, Codec::None, &before),
        undecodable(10, 1),
        cleaned(20, Codec::None, later),
    ];
    log_of(&SimDisk::new(), &[(0, batches.concat())])
}

#[test]
fn an_undecodable_record_keeps_only_its_group_out() {
    let log = log_with_undecodable_offset(&[(0, offset(0, Some(7)))]);

    let mut loaded = load(&log, &options(&[])).unwrap();

    let damaged: Vec<_> = loaded
        .damaged
        .iter()
        .map(|record| (record.offset.0, record.owner.as_deref()))
        .collect();
    assert_eq!(damaged, [(10, Some("g"))]);
    assert_eq!(
        (loaded.shard.count(), committed(&mut loaded.shard)),
        (1, Vec::new())
    );
}

#[test]
fn an_undecodable_record_is_harmless_once_it_is_replaced_or_skipped() {
    let replaced = load(
        &log_with_undecodable_offset(&[(0, offset(1, Some(8)))]),
        &options(&[]),
    );
    let skipped = load(&log_with_undecodable_offset(&[]), &options(&[10]));

    for (loaded, expected) in [(replaced, 8), (skipped, 6)] {
        let mut loaded = loaded.unwrap();
        assert_eq!(loaded.damaged, []);
        assert_eq!(committed(&mut loaded.shard), [(0, 5), (1, expected)]);
    }
}

/// A corrupt record could otherwise be loaded with a wrong offset or for the wrong group.
#[test]
fn a_corrupt_batch_fails_the_load_until_it_is_skipped() {
    const BASE_OFFSET_AT: u64 = 5;
    const LENGTH_AT: u64 = 11;
    const MAGIC_AT: u64 = 16;
    let batch = |partition: i32| {
        cleaned(
            10 * i64::from(partition),
            Codec::None,
            &[(0, offset(partition, Some(5)))],
        )
    };
    for damaged_at in [BASE_OFFSET_AT, LENGTH_AT, MAGIC_AT, HEADER_SIZE as u64 + 10] {
        let disk = SimDisk::new();
        let log = log_of(&disk, &[(0, [0, 1, 2].map(batch).concat()), (30, batch(3))]);
        let path = Path::new("/logs/__consumer_offsets-0/00000000000000000000.log");
        let segment = disk.open(path, host::OpenMode::Write).unwrap();
        segment
            .write_at(&[0x55], batch(0).len() as u64 + damaged_at)
            .unwrap();

        let Err(LoadError::Corrupt(record)) = load(&log, &options(&[9, 11])) else {
            panic!("the damage at byte {damaged_at} was not reported");
        };

        assert_eq!((record.offset, record.owner), (Offset(10), None));
        assert_eq!(
            committed(&mut load(&log, &options(&[10])).unwrap().shard),
            [(0, 5), (2, 5), (3, 5)]
        );
    }
}
