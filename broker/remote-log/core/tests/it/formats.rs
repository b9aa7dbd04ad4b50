//! The byte formats: a golden bucket of format version 1, and properties of the parsers.

use std::collections::BTreeMap;

use bytes::Bytes;
use ids::{MetadataOffset, Offset};
use metadata::remote_log::ObjectId;
use proptest::prelude::*;
use remote_log::format::{FormatError, Manifest, Page, SegmentIndex, StoreIdentity, decode_snapshot};
use remote_log::keys::{IDENTITY, ObjectKind, ObjectName};

use crate::fixture::{Fixture, PARTITION};

/// Each line has a key and its object in hex. The bucket has offsets 0 to 23. It must never be regenerated.
fn golden_bucket() -> BTreeMap<String, Bytes> {
    let unhex = |hex: &str| {
        (0..hex.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
            .collect()
    };
    let lines = include_str!("bucket-v1.txt")
        .lines()
        .filter_map(|line| line.split_once(' '));
    lines.map(|(key, hex)| (key.to_owned(), unhex(hex))).collect()
}

/// Returns one framed part of each kind.
fn parts() -> Vec<Vec<u8>> {
    let bucket = golden_bucket();
    let last = |suffix| {
        bucket
            .iter()
            .rfind(|(key, _)| key.ends_with(suffix))
            .unwrap()
            .1
            .to_vec()
    };
    let entry = Manifest::decode(&last(".manifest"))
        .unwrap()
        .segments
        .pop()
        .unwrap();
    let [index, snapshot] = [entry.index_range(), entry.snapshot_range()]
        .map(|range| last(".segment")[range.start as usize..range.end as usize].to_vec());
    vec![last(IDENTITY), last(".manifest"), last(".page"), index, snapshot]
}

fn decode(kind: usize, bytes: Vec<u8>) -> Result<(), FormatError> {
    match kind {
        0 => StoreIdentity::decode(&bytes).map(drop),
        1 => Manifest::decode(&bytes).map(|manifest| drop((manifest.summary(), manifest.encode()))),
        2 => Page::decode(&bytes).map(drop),
        3 => SegmentIndex::decode(&bytes).map(drop),
        _ => decode_snapshot(&bytes.into()).map(drop),
    }
}

pub fn with_valid_checksum(mut part: Vec<u8>) -> Vec<u8> {
    part.truncate(part.len() - 4);
    part.extend(crc32c::crc32c(&part).to_be_bytes());
    part
}

#[test]
fn the_golden_bucket_is_read_whole() {
    let mut fixture = Fixture::new(25);
    fixture.objects = golden_bucket();
    fixture.roll_back_to(fixture.image.clone());
    fixture.run(30);
    assert_eq!(fixture.copies, 0);
    fixture.assert_stored(0, 24);
    assert!(
        !fixture
            .lookup(|reader| reader.restart_point(Offset(8)))
            .unwrap()
            .producer_snapshot
            .is_empty()
    );
}

#[test]
fn a_newer_format_version_is_named() {
    for (kind, mut part) in parts().into_iter().enumerate() {
        assert_eq!(decode(kind, part.clone()), Ok(()));
        part[5] = 3;
        assert_eq!(
            decode(kind, with_valid_checksum(part)),
            Err(FormatError::UnknownVersion(3))
        );
    }
}

proptest! {
    #[test]
    fn damage_is_detected_and_never_panics(kind in 0_usize..5, at in any::<prop::sample::Index>(), flip in 1_u8..) {
        let mut part = parts().remove(kind);
        let at = at.index(part.len());
        prop_assert_eq!(decode(kind, part[..at].to_vec()), Err(FormatError::Damaged));
        part[at] ^= flip;
        prop_assert_eq!(decode(kind, part.clone()), Err(FormatError::Damaged));
        let _ = decode(kind, with_valid_checksum(part));
    }

    #[test]
    fn a_key_parses_only_in_its_exact_form(written_at in 0_i64.., random: u64, suffix in prop::char::range('!', '~')) {
        let name = ObjectKind::Page.named(ObjectId { written_at: MetadataOffset(written_at), random });
        prop_assert_eq!(ObjectName::parse(&name.key(PARTITION)), Some(name));
        prop_assert_eq!(ObjectName::parse(&format!("{}{suffix}", name.key(PARTITION))), None);
    }
}
