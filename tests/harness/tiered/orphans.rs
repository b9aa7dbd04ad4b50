//! Compares the objects in the bucket with those that the metadata and the manifests name.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use grpc::backup::Backup;
use ids::PartitionId;
use metadata::remote_log::RemoteLog;
use remote_log::format::{Manifest, Page};
use remote_log::keys::{self, ObjectKind};

use super::bucket::Bucket;
use super::cluster::TieredCluster;
use crate::wait;

/// Fails if an object of a topic or a pack is an orphan or is missing. Returns the keys of all these objects.
pub fn check(tiered: &TieredCluster) -> Result<BTreeSet<String>> {
    let image = Backup::decode(&std::fs::read(tiered.back_up_metadata()?)?.into())?.image()?;
    let mut named = BTreeSet::new();
    for (partition, log) in &image.remote.logs {
        named.extend(named_keys(&tiered.bucket, *partition, log)?);
    }
    let stored = &tiered.bucket.list(keys::TOPICS)? | &tiered.bucket.list(keys::PACKS)?;
    for (what, keys) in [
        ("missing objects", &named - &stored),
        ("orphans", &stored - &named),
    ] {
        ensure!(
            keys.is_empty(),
            "{} {what}, such as {:?}",
            keys.len(),
            keys.first()
        );
    }
    Ok(stored)
}

/// Waits until [`check`] passes, because brokers delete objects after a delay.
pub fn wait_for_none(tiered: &TieredCluster) -> Result<BTreeSet<String>> {
    wait::until(
        "the bucket has exactly the named objects",
        Duration::from_secs(60),
        || check(tiered),
    )
}

/// Returns the keys of the objects that hold a remote log's manifest, pages and segments.
fn named_keys(bucket: &Bucket, partition: PartitionId, log: &RemoteLog) -> Result<Vec<String>> {
    let Some(manifest) = log.manifest else {
        return Ok(Vec::new());
    };
    let (key, range) = ObjectKind::Manifest.named(manifest.id).locate(
        partition,
        log.packs.map(|pack| pack.manifest),
        0..manifest.size_bytes.into(),
    );
    let object = bucket.read(&key)?;
    let bytes = object
        .get(range.start as usize..range.end as usize)
        .with_context(|| format!("{key} is too short"))?;
    let (
        Manifest {
            pages, mut segments, ..
        },
        mut named,
    ) = (Manifest::decode(bytes)?, vec![key]);
    for entry in &pages {
        let page = ObjectKind::Page.named(entry.object.id).key(partition);
        segments.extend_from_slice(Page::decode(&bucket.read(&page)?)?.live_segments(entry));
        named.push(page);
    }
    named.extend(segments.iter().map(|segment| {
        ObjectKind::Segment
            .named(segment.id)
            .locate(partition, segment.packed, 0..0)
            .0
    }));
    Ok(named)
}
