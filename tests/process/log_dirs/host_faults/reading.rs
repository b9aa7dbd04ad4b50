//! Reads as much of a topic as possible, batch by batch. A normal client would fail at a hole in the log without
//! showing how much is missing.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::queries;
use harness::raw::batch::decode_records;
use harness::raw::requests::FetchLimits;
use harness::raw::{Connection, code};
use oracle::{Partition, Read, Reader};

/// Small, because a corrupt batch makes the whole response unreadable.
const LIMITS: FetchLimits = FetchLimits {
    wait_ms: 1_000,
    min_bytes: 1,
    max_bytes: 256 << 10,
    partition_max_bytes: 256 << 10,
};

/// The records that were read, and the errors that stopped reading.
#[derive(Default)]
pub struct ReadResult {
    pub reads: Vec<Read>,
    /// The reasons that partitions were not read to the end.
    pub errors: Vec<String>,
}

/// Reads everything that a topic's leaders serve.
pub fn read(bootstrap: &str, topic: &str, partitions: i32) -> ReadResult {
    let mut reading = ReadResult::default();
    for index in 0..partitions {
        let mut leader = match queries::leader(bootstrap, topic, index) {
            Ok(leader) => leader,
            // Give up, because every further partition would wait just as long.
            Err(error) => {
                reading.errors.push(format!("{error:#}"));
                return reading;
            }
        };
        if let Err(error) = read_partition(&mut leader, topic, index, &mut reading.reads) {
            reading.errors.push(format!("{topic}-{index}: {error:#}"));
        }
    }
    reading
}

fn read_partition(leader: &mut Connection, topic: &str, index: i32, reads: &mut Vec<Read>) -> Result<()> {
    let (error, _, end) = leader.list_offset(topic, index, -1)?;
    ensure!(
        error == code::NONE,
        "the query for its log end offset failed with error {error}"
    );
    let mut next = 0;
    while next < end {
        let fetched = leader.fetch(topic, index, next, LIMITS)?;
        ensure!(
            fetched.error == code::NONE,
            "the fetch at offset {next} failed with error {}",
            fetched.error
        );
        let records = decode_records(&fetched.records)?;
        let new = records.into_iter().filter(|record| next <= record.offset);
        let before = reads.len();
        reads.extend(new.map(|record| Read {
            reader: Reader(1),
            partition: Partition(index.cast_unsigned()),
            offset: record.offset,
            payload: record.value,
        }));
        ensure!(before < reads.len(), "nothing at offset {next} of {end}");
        next = reads.last().map_or(next, |last| last.offset + 1);
    }
    Ok(())
}
