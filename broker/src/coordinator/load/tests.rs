//! Loading logs that are compacted or corrupt.

use std::path::Path;

use broker_core::group::{
    self, Effect, GroupValue, OffsetFetch, OffsetStability, OffsetValue, Record, Reply, Request,
};
use broker_core::shard::{Now, ReplyId};
use broker_core::transaction;
use host::{Disk as _, SeededEntropy, SimDisk, WallMs};
use partition_log::{Log, LogConfig, LogHost, OpenOptions};
use wire::batch::{BatchBuilder, BatchHeader, HEADER_SIZE, update_checksum};
use wire::codec::Codec;

use super::*;

const SETTINGS: Settings = Settings {
    groups: GROUPS,
    share: broker_core::share::Settings::DEFAULT,
    transactions: transaction::Settings {
        timeout_ms_max: 1,
        abort_interval: Duration::MAX,
        id_expiration_ms: 1,
        expiry_interval: Duration::MAX,
        defer_timeout: Duration::ZERO,
    },
};

const GROUPS: group::Settings = group::Settings {
    initial_rebalance_delay: Duration::ZERO,
    session_timeout_ms_min: 1,
    session_timeout_ms_max: 2,
    members_max: 1,
    offset_metadata_units_max: 1,
    offsets_retention: Duration::MAX,
    expiry_interval: Duration::MAX,
    consumer: group::ConsumerSettings::DEFAULT,
    share: broker_core::group::ShareSettings::DEFAULT,
    streams: broker_core::group::StreamsSettings::DEFAULT,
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
        let (key, value) = coordinator_records::encode(&coordinator::Record::Group(record.clone())).unwrap();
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
    let (disk, dir) = (disk.clone(), Path::new("/logs/__consumer_offsets-0"));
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
    let opening = OpenOptions {
        first_dirty_offset: Offset(0),
        recover_from: None,
        log_start: Offset(0),
        high_watermark: Offset(0),
    };
    Log::open(&host, dir, LogConfig::default(), opening, WallMs(0))
        .unwrap()
        .0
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
    match &shard.step(group::Event::Request(ReplyId(0), all), Now::default())[..] {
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
        let plan = LoadOptions {
            kind: CoordinatorType::Groups,
            settings: SETTINGS,
            read_bytes,
        };
        let (mut shard, end) = read(&log.view(), plan, |_| Box::new(std::iter::empty())).unwrap();

        assert_eq!((end, shard.count()), (Offset(200), 1));
        assert_eq!(committed(&mut shard), [(0, 5), (2, 7)]);
    }
}

#[test]
fn a_load_is_retried_after_an_io_error() {
    let disk = SimDisk::new();
    let log = log_of(&disk, &[(0, cleaned(0, Codec::None, &[(0, offset(0, Some(5)))]))]);
    let options = LoadOptions {
        kind: CoordinatorType::Groups,
        settings: SETTINGS,
        read_bytes: 100,
    };
    let load = || read(&log.view(), options.clone(), |_| Box::new(std::iter::empty()));

    disk.set_broken(true);
    assert!(load().is_err_and(|error| error.is_retriable()));
    disk.set_broken(false);
    assert_eq!(committed(&mut load().unwrap().0), [(0, 5)]);
}

/// A corrupt record could otherwise be loaded with a wrong offset or for the wrong group.
#[test]
fn corrupt_batch_fails_the_load() {
    let record = Record::Offset {
        group: "g".into(),
        topic: "t".into(),
        partition: 0,
        value: Some(OffsetValue::default()),
    };
    let (key, value) = coordinator_records::encode(&coordinator::Record::Group(record)).unwrap();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(0, Some(&key), value.as_deref(), &[]);
    let bytes = builder.build();

    let mut groups = Shard::new(CoordinatorType::Groups, SETTINGS);
    replay(
        &mut groups,
        CoordinatorType::Groups,
        &Batch::parse(&bytes).unwrap(),
        Offset(0),
    )
    .unwrap();
    assert_eq!(groups.count(), 1);

    let mut damaged = bytes.to_vec();
    let last = damaged.len() - 1;
    damaged[last - 10] ^= 4;
    let batch = Batch::parse(&Bytes::from(damaged)).unwrap();
    assert!(matches!(
        replay(
            &mut Shard::new(CoordinatorType::Groups, SETTINGS),
            CoordinatorType::Groups,
            &batch,
            Offset(0)
        ),
        Err(error @ LoadError::Record { at: 0, .. }) if !error.is_retriable()
    ));
}
