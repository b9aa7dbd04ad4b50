//! The objects in a store: WAL objects, packs, manifests, pages, segment indexes and the store's identity.

use std::hint::black_box;

use bytes::Bytes;
use ids::{LeaderEpoch, MetadataOffset, Offset, PartitionId, PartitionIndex, TopicId};
use metadata::remote_log::{ObjectId, PackPosition};
use remote_log::format::{
    Manifest, PackDirectory, Page, SegmentEntry, SegmentIndex, StoreIdentity, WalDirectory, WalObject,
    WalSlice, decode_snapshot, directory_bytes,
};

use crate::input;

const PACK: ObjectId = ObjectId {
    written_at: MetadataOffset(7),
    random: 1,
};

/// An input is a frame without its checksum, which the fuzzer would hardly ever find.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let golden = input::read_files("broker/remote-log/core/tests/it", "txt");
    let lines = golden.iter().flat_map(|text| text.lines());
    let mut frames = Vec::new();
    for object in lines.filter_map(|line| input::unhex(line.split_once(' ')?.1)) {
        let start = object.windows(4).position(|magic| magic == b"MRIX").unwrap_or(0);
        frames.push(Bytes::copy_from_slice(&object[start..]));
        if let Ok(mut manifest) = Manifest::decode(&object) {
            manifest.segments[0].packed = Some(PackPosition {
                pack: PACK,
                position: 9,
            });
            frames.push(manifest.encode());
        }
    }
    let wal = wal_object();
    frames.push(wal.slice(4..directory_bytes(&wal) as usize));
    let mut seeds: Vec<_> = frames
        .iter()
        .map(|frame| frame[..frame.len() - 4].to_vec())
        .collect();
    // The directory of a pack with one manifest.
    seeds.push([&b"MRPK\0\x01\0\0\0\x01"[..], &[1; 44]].concat());
    seeds
}

fn wal_object() -> Bytes {
    let slice = WalSlice {
        partition: PartitionId {
            topic: TopicId::default(),
            index: PartitionIndex(0),
        },
        leader_epoch: LeaderEpoch(1),
        epoch_start: Offset(0),
        committed: Offset(0)..Offset(1),
        offsets: Offset(1)..Offset(2),
        size_bytes: 1,
        crc: 0,
    };
    WalObject::new(vec![(slice, Bytes::from_static(b"x")); 2]).bytes
}

pub(super) fn parse(input: &[u8]) -> bool {
    let frame = Bytes::from([input, &crc32c::crc32c(input).to_be_bytes()].concat());
    let directory = [&(frame.len() as u32).to_be_bytes(), &frame[..]].concat();
    let _ = (WalDirectory::decode(input), PackDirectory::decode(PACK, input));
    if let Ok(manifest) = Manifest::decode(&frame) {
        black_box(manifest.summary());
        manifest.segments.iter().for_each(locate_parts);
        assert_eq!(Manifest::decode(&manifest.encode()).as_ref(), Ok(&manifest));
    } else if let Ok(page) = Page::decode(&frame) {
        page.0.iter().for_each(locate_parts);
        assert_eq!(Page::decode(&page.encode()).as_ref(), Ok(&page));
    } else if let Ok(index) = SegmentIndex::decode(&frame) {
        assert_eq!(SegmentIndex::decode(&index.encode()).as_ref(), Ok(&index));
    } else if let Ok(identity) = StoreIdentity::decode(&frame) {
        assert_eq!(StoreIdentity::decode(&identity.encode()).as_ref(), Ok(&identity));
    } else {
        return decode_snapshot(&frame).is_ok()
            || WalDirectory::decode(&directory).is_ok()
            || PackDirectory::decode(PACK, &directory).is_ok();
    }
    true
}

fn locate_parts(entry: &SegmentEntry) {
    black_box((entry.index_range(), entry.snapshot_range()));
}
