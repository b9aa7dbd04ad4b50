//! Restores a cluster from a bucket of which one object is missing or damaged.
#![cfg(feature = "ci")]

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use harness::cluster::{Cluster, broker};
use harness::diskless::{self, delete_nodes, kill_and_wipe};
use harness::raw::batch::decode_records;
use harness::raw::requests::FetchLimits;
use harness::raw::{Connection, code};
use harness::tiered::TieredCluster;
use harness::{TIMEOUT, wait};
use remote_log::format::PackDirectory;
use remote_log::keys;

use crate::diskless::fixture::wait_for_empty_wal;
use crate::tiered_storage::fixture::{create, fetch, value, write, write_remote};

/// The number of records in the tiered topic `archive` and in the diskless topic `orders`.
pub const RECORDS: i64 = 70;
const TOPICS: [&str; 2] = ["archive", "orders"];
const NEVER: &str = "3600000";

/// What happens to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    Removed,
    Damaged,
}

/// A cluster whose nodes are all lost, and the contents of its bucket.
pub struct LostCluster {
    pub tiered: TieredCluster,
    objects: BTreeMap<String, Bytes>,
    /// The prefix of the objects of `archive`.
    pub archive_prefix: String,
}

impl LostCluster {
    /// Fills a bucket. The diskless records are in a segment of their own, in packs and in the write-ahead log.
    pub fn new() -> Result<Self> {
        let mut tiered =
            crate::diskless::fixture::start(Cluster::builder().brokers(1), crate::diskless::fixture::FLUSHED);
        tiered.cluster.expect_in_logs("cannot read remote records");
        tiered
            .cluster
            .expect_in_logs("cannot take over a diskless partition");
        create(&tiered, "archive", 1, &[1]);
        write_remote(&tiered, ("archive", 0), 0..RECORDS);
        let any_segment = tiered.bucket.list("topics/")?.pop_first().context("no segment")?;
        write(&tiered, ("orders", 0), 0..30);
        wait_for_empty_wal(&tiered);
        wait::until_equal("the packs", TIMEOUT, 0, || {
            Ok(tiered.bucket.list("packs/")?.len())
        })?;
        restart_with(&mut tiered, "diskless.merge.interval.ms")?;
        for offset in [30, 40] {
            write(&tiered, ("orders", 0), offset..offset + 10);
            wait_for_empty_wal(&tiered);
        }
        restart_with(&mut tiered, "diskless.flush.interval.ms")?;
        write(&tiered, ("orders", 0), 50..RECORDS);
        delete_nodes(&mut tiered.cluster)?;
        let mut objects = BTreeMap::new();
        for key in tiered.bucket.list("")? {
            objects.insert(key.clone(), std::fs::read(tiered.bucket.file(&key))?.into());
        }
        let archive_prefix = any_segment.rsplit_once('/').context("no prefix")?.0.to_owned();
        Ok(Self {
            tiered,
            objects,
            archive_prefix,
        })
    }

    /// Returns the keys of the objects that are not empty.
    pub fn keys(&self) -> Vec<String> {
        let objects = self.objects.iter().filter(|(_, bytes)| !bytes.is_empty());
        objects.map(|(key, _)| key.clone()).collect()
    }

    /// Returns the key of the newest pack of manifests. Its name may sort before or after that of the pack with their
    /// segments.
    pub fn last_pack_with_manifests(&self) -> Result<String> {
        for (key, bytes) in self.objects.iter().rev() {
            if let Some(pack) = keys::parse_pack(key)
                && !PackDirectory::decode(pack, bytes)?.0.is_empty()
            {
                return Ok(key.clone());
            }
        }
        bail!("no pack has a manifest")
    }

    /// Puts the original objects back, except for the loss of one.
    pub fn reset_bucket(&mut self, key: &str, loss: Loss) -> Result<()> {
        let cluster = &mut self.tiered.cluster;
        let mut running = [cluster.controllers(), cluster.brokers()].concat();
        running.retain(|id| cluster.is_running(*id));
        kill_and_wipe(cluster, &running)?;
        let bucket = &self.tiered.bucket;
        for key in bucket.list("")? {
            std::fs::remove_file(bucket.file(&key))?;
        }
        for (key, bytes) in &self.objects {
            write_object(&bucket.file(key), bytes)?;
        }
        let mut damaged = self.objects[key].to_vec();
        let middle = damaged.len() / 2;
        damaged[middle] ^= 1;
        match loss {
            Loss::Removed => Ok(std::fs::remove_file(bucket.file(key))?),
            Loss::Damaged => write_object(&bucket.file(key), &damaged),
        }
    }

    /// Returns the option that names the bucket.
    pub fn store_option(&self) -> Result<String> {
        let config = self.tiered.cluster.config_path(broker(1))?;
        Ok(format!("--store-config {}", config.display()))
    }

    /// Runs `millrace cluster restore`, and starts the broker.
    pub fn restore(&mut self) -> Result<()> {
        let command = format!("cluster restore --observe 0.1 {}", self.store_option()?);
        diskless::restore(&mut self.tiered, &command)
    }

    /// Restores the cluster without one object. `status` must name each topic that cannot be read, and every record must be
    /// readable once the object is back. Returns true if the loss was reported, and false if it was harmless.
    pub fn check(&mut self, key: &str, loss: Loss) -> Result<bool> {
        self.reset_bucket(key, loss)?;
        let orphans = self.add_orphans()?;
        if let Err(error) = self.restore() {
            let name = if key == "identity" { key } else { "metadata" };
            ensure!(
                format!("{error:#}").contains(name),
                "the restore failed: {error:#}"
            );
            let left = self.tiered.bucket.list("")?;
            ensure!(
                self.objects
                    .keys()
                    .all(|other| other == key || left.contains(other))
            );
            return Ok(true);
        }
        let mut is_reported = false;
        for topic in TOPICS {
            is_reported |= self.wait_until_read_or_reported(topic)?;
        }
        self.tiered.cli.run("metadata resume-retention --execute")?;
        wait::until("a sweep", TIMEOUT, || {
            let left = self.tiered.bucket.list("topics/")?;
            ensure!(orphans.iter().any(|orphan| !left.contains(orphan)));
            Ok(())
        })?;
        write_object(&self.tiered.bucket.file(key), &self.objects[key])?;
        for topic in TOPICS {
            wait::until(&format!("all records of {topic}"), TIMEOUT, || {
                self.read_all(topic)
            })?;
        }
        Ok(is_reported)
    }

    /// Adds an object to each partition that the first sweep deletes.
    fn add_orphans(&self) -> Result<Vec<String>> {
        let segments = self.objects.keys().filter(|key| key.ends_with(".segment"));
        let mut orphans: Vec<String> = segments
            .filter_map(|key| Some(format!("{}/{:020}-{:016x}.page", key.rsplit_once('/')?.0, 1, 1)))
            .collect();
        orphans.dedup();
        for orphan in &orphans {
            write_object(&self.tiered.bucket.file(orphan), b"orphan")?;
        }
        Ok(orphans)
    }

    /// Returns true if `status` names an object that keeps the topic from being read.
    fn wait_until_read_or_reported(&self, topic: &str) -> Result<bool> {
        wait::until(&format!("{topic} is read or reported"), TIMEOUT, || {
            if self.read_all(topic).is_ok() {
                return Ok(false);
            }
            let status = self.tiered.cli.run("status")?;
            let is_about_loss = |line: &str| {
                ["is missing", "is damaged", "lacks committed records"]
                    .iter()
                    .any(|cause| line.contains(cause))
            };
            let mut lines = status.lines().filter(|line| line.contains(&format!("{topic}-0")));
            ensure!(lines.any(is_about_loss), "{status}");
            Ok(true)
        })
    }

    /// Reads a topic from its start, and fails unless it has every record.
    pub fn read_all(&self, topic: &str) -> Result<()> {
        let offsets = self.read_from(topic, 0)?;
        ensure!(offsets.iter().copied().eq(0..RECORDS), "read {offsets:?}");
        Ok(())
    }

    /// Returns the offsets that a consumer gets from `offset` on.
    pub fn read_from(&self, topic: &str, mut offset: i64) -> Result<Vec<i64>> {
        // The only broker is queried directly, because the partition may have no leader to wait for.
        let mut connection = Connection::open(&self.tiered.bootstrap)?;
        let mut offsets = Vec::new();
        while offset < RECORDS {
            let result = connection.fetch(topic, 0, offset, FetchLimits::default())?;
            ensure!(
                result.error == code::NONE,
                "error {} at offset {offset}",
                result.error
            );
            let records = decode_records(&result.records)?;
            offset = records.last().context("no record")?.offset + 1;
            for record in records {
                ensure!(record.value == value(record.offset).as_bytes());
                offsets.push(record.offset);
            }
        }
        Ok(offsets)
    }
}

/// Restarts the broker so that the work of this interval no longer takes place.
fn restart_with(tiered: &mut TieredCluster, interval: &str) -> Result<()> {
    tiered.cluster.terminate(broker(1))?;
    tiered.cluster.configure(broker(1), &[(interval, NEVER)])?;
    tiered.cluster.start_all()?;
    wait::until("a leader", TIMEOUT, || {
        ensure!(fetch(tiered, "orders", 0)?.error == code::NONE);
        Ok(())
    })
}

/// Replaces an object at once, because a broker may be reading it.
fn write_object(file: &Path, bytes: &[u8]) -> Result<()> {
    let parent = file.parent().context("no parent")?;
    std::fs::create_dir_all(parent)?;
    let temporary = tempfile::NamedTempFile::new_in(parent)?;
    std::fs::write(&temporary, bytes)?;
    temporary.persist(file)?;
    Ok(())
}
