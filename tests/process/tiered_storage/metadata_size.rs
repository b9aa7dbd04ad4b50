//! The growth of the metadata while a broker copies 100,000 segments.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::queries;
use harness::raw::{Batch, code};
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
use harness::tiered::{Bucket, TieredCluster, orphans, tiered_topic};

use crate::report::{at_least, at_most};

const TOPIC: &str = "tiny";
const PARTITIONS: i32 = 100;

/// The most local segments per partition, which limits the broker's open files.
const BACKLOG: i64 = 30;

/// Compares the size of a metadata backup before the first and after the last segment.
pub fn measure(size_percent: u32) -> Result<String> {
    // Only sizes are measured, and a disk would take many minutes to sync this many files.
    let memory = tempfile::tempdir_in("/dev/shm")?;
    let builder = Cluster::builder().dir(memory.path().join("cluster"));
    let tiered = TieredCluster::start(builder, Bucket::directory_in(memory.path())?, &[])?;
    let topic = tiered_topic(TOPIC, PARTITIONS, &[1])
        .with("internal.segment.bytes", "1024")
        .with("local.retention.ms", "1");
    queries::create_topic(&tiered.bootstrap, topic)?;
    let before = tiered.back_up_metadata()?.metadata()?.len();

    // Two of these batches do not fit into a segment.
    let batch = Batch::new(&[&[b'x'; 600]]).bytes();
    let batches: Vec<_> = (0..PARTITIONS)
        .map(|index| (TOPIC, index, batch.as_slice()))
        .collect();
    let wait_until_remote = |end| {
        (0..PARTITIONS).try_for_each(|index| {
            wait_for_offset(&tiered.bootstrap, (TOPIC, index), OffsetSpec::EarliestLocal, end)
        })
    };
    let mut leader = queries::leader(&tiered.bootstrap, TOPIC, 0)?;
    let end = 10 * i64::from(size_percent);
    for offset in 0..end {
        if offset % BACKLOG == 0 {
            wait_until_remote(offset)?;
        }
        let failed = leader
            .produce_many(-1, &batches)?
            .into_iter()
            .find(|result| result.error != code::NONE);
        ensure!(failed.is_none(), "{failed:?}");
    }
    wait_until_remote(end)?;

    let segments = orphans::wait_for_none(&tiered)?
        .iter()
        .filter(|key| key.ends_with(".segment"))
        .count();
    at_least(
        "remote segments",
        segments as u64,
        1_000 * u64::from(size_percent),
    )?;
    let growth = tiered
        .back_up_metadata()?
        .metadata()?
        .len()
        .saturating_sub(before);
    let growth = at_most(
        "more bytes per partition",
        growth.div_ceil(PARTITIONS as u64),
        &200,
    )?;
    Ok(format!(
        "{growth} more bytes per partition with {segments} remote segments in {PARTITIONS} partitions (goal at most 200)"
    ))
}
