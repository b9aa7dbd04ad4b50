//! The metadata log: batches, the commands that brokers send, and records, which are also replayed and put into a snapshot.

use ids::{MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::mirror::{Mirror, MirrorCommand};
use metadata::record::Record;
use metadata::remote_log::RemoteChange;
use metadata::snapshot::snapshot_records;

use crate::input;

/// The golden bytes of the codec's tests have a record of every type.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let sources = input::read_files("proto/metadata/src/codec/tests", "rs");
    let literals = sources.iter().flat_map(|source| source.split('"'));
    let golden = literals.filter_map(|literal| input::unhex(&literal.replace(['\\', '\n', ' '], "")));
    let records: Vec<Record> = golden.filter_map(|bytes| Record::decode(&bytes).ok()).collect();
    let encoded: Vec<Vec<u8>> = records.iter().map(|record| record.encode().to_vec()).collect();
    let batch = MetadataBatch {
        decided_in_term: Term(1),
        base_offset: MetadataOffset(0),
        provenance: Default::default(),
        records,
    };
    let mut seeds = vec![batch.encode().to_vec(), input::join(&encoded)];
    // Many records apply only after others, such as a partition after its topic.
    seeds.push(input::join(&[&encoded[..], &encoded[..]].concat()));
    seeds.extend(encoded);
    seeds
}

pub(super) fn parse(input: &[u8]) -> bool {
    if let Ok(batch) = MetadataBatch::decode(input) {
        assert_eq!(
            MetadataBatch::decode(&batch.encode())
                .expect("a written batch")
                .encode(),
            batch.encode()
        );
    }
    let _ = (
        RemoteChange::decode(input),
        MirrorCommand::decode(input),
        Mirror::decode(input),
    );
    let mut image = Image::default();
    let mut is_accepted = false;
    for record in input::split(input)
        .into_iter()
        .filter_map(|part| Record::decode(part).ok())
    {
        check_round_trip(&record);
        let _ = image.replay(&record);
        is_accepted = true;
    }
    snapshot_records(&image).for_each(|record| check_round_trip(&record));
    is_accepted
}

/// Compares bytes, because a quota may be a NaN.
fn check_round_trip(record: &Record) {
    let written = record.encode();
    assert_eq!(
        Record::decode(&written)
            .expect("what was written must be read")
            .encode(),
        written
    );
}
