//! Compares the objects in the bucket with those that the metadata and the manifests name.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use ids::PartitionId;
use metadata::remote::ObjectId;
use millrace_proto::backup::Backup;
use remote_log::format::{Manifest, Page};
use remote_log::keys::{self, ObjectKind};

use super::bucket::Bucket;
use super::cluster::TieredCluster;
use crate::wait;

/// Fails if an object of a topic is an orphan or is missing. Returns the keys of all topics' objects.
pub fn check(tiered: &TieredCluster) -> Result<BTreeSet<String>> {
    let image = Backup::decode(&std::fs::read(tiered.back_up_metadata()?)?.into())?.image()?;
    let mut named = BTreeSet::new();
    for (partition, log) in &image.remote.logs {
        if let Some(manifest) = log.manifest {
            named.extend(named_keys(&tiered.bucket, *partition, manifest.id)?);
        }
    }
    let stored = tiered.bucket.list(keys::TOPICS)?;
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

/// Returns the keys of a manifest, its pages and its segments.
fn named_keys(bucket: &Bucket, partition: PartitionId, manifest: ObjectId) -> Result<Vec<String>> {
    let key = |kind: ObjectKind, id| kind.named(id).key(partition);
    let mut named = vec![key(ObjectKind::Manifest, manifest)];
    let Manifest {
        pages, mut segments, ..
    } = Manifest::decode(&bucket.read(&named[0])?)?;
    for entry in &pages {
        let page = key(ObjectKind::Page, entry.object.id);
        segments.extend_from_slice(Page::decode(&bucket.read(&page)?)?.live_segments(entry));
        named.push(page);
    }
    named.extend(
        segments
            .iter()
            .map(|segment| key(ObjectKind::Segment, segment.id)),
    );
    Ok(named)
}
