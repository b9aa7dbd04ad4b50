//! Creates a log and its directory. The directory can wait until the first record, so that an empty log costs no I/O.

use std::path::Path;
use std::sync::Arc;

use host::{OpenMode, WallMs};
use ids::{Offset, TopicId};

use super::{
    ActiveSegment, DirState, EpochCheckpointState, IdentityState, Log, LogBounds, LogParts, RollTimestamp,
    SidecarState,
};
use crate::checkpoint;
use crate::config::LogConfig;
use crate::errors::LogFault;
use crate::files::{LogHost, PARTITION_METADATA, replace_unsynced};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::ProducerStateTable;
use crate::segment::Segment;
use crate::segment::txn_index_checkpoint::TxnIndexChecksums;

/// Creates the directory and the files of an empty log, and returns its segment.
pub(crate) fn create_log_files(host: &LogHost, dir: &Path, topic: TopicId) -> Result<Segment, LogFault> {
    host.disk
        .create_dir_all(dir)
        .map_err(LogFault::io("create", dir))?;
    replace_unsynced(
        &*host.disk,
        &dir.join(PARTITION_METADATA),
        checkpoint::format_partition_metadata(topic).as_bytes(),
    )?;
    Segment::create(&host.disk, dir, Offset::ZERO)
}

impl Log {
    /// Creates an empty log in a new directory. Its `partition.metadata` is synced only before the first append (L-1):
    /// a topic may have thousands of partitions, and a sync for each would take minutes.
    ///
    /// # Errors
    /// I/O errors.
    pub fn create(
        host: &LogHost,
        dir: &Path,
        config: LogConfig,
        topic: TopicId,
        now: WallMs,
    ) -> Result<Log, LogFault> {
        let mut log = Log::create_lazily(host, dir, config, topic, now);
        log.create_directory()?;
        Ok(log)
    }

    /// Returns an empty log that creates its directory when it first has something to write.
    pub fn create_lazily(host: &LogHost, dir: &Path, config: LogConfig, topic: TopicId, now: WallMs) -> Log {
        let active = ActiveSegment::new(host, &config, RollTimestamp::Empty, now);
        let mut log = Log::from_parts(LogParts {
            host: host.clone(),
            dir: dir.to_owned(),
            config,
            topic_id: Some(topic),
            segments: vec![Arc::new(Segment::absent(&host.disk, dir))],
            active,
            bounds: LogBounds {
                log_start: Offset::ZERO,
                last_stable: Offset::ZERO,
                high_watermark: Offset::ZERO,
                log_end: Offset::ZERO,
            },
            recovery_point: Offset::ZERO,
            epochs: LeaderEpochCache::default(),
            epoch_checkpoint: EpochCheckpointState::Current,
            producers: ProducerStateTable::default(),
            txn_checksums: TxnIndexChecksums::new(),
            gaps: Vec::new(),
            segment_checkpoint_crc: crc32c::crc32c(b""),
            snapshot_offset: None,
            dir_state: DirState::Unchanged,
        });
        log.identity_state = IdentityState::Absent;
        log.may_have_truncated_files = false;
        log
    }

    /// Returns false for a log from [`Log::create_lazily`] that has written nothing yet.
    pub fn has_directory(&self) -> bool {
        self.identity_state != IdentityState::Absent
    }

    /// Creates the log's directory, unless it has one.
    ///
    /// # Errors
    /// I/O errors. The next call starts over.
    pub fn create_directory(&mut self) -> Result<(), LogFault> {
        if self.has_directory() {
            return Ok(());
        }
        let topic = self.topic_id.expect("a new log must have a topic ID");
        self.segments[0] = Arc::new(create_log_files(&self.host, &self.dir, topic)?);
        self.identity_state = IdentityState::Written;
        self.unsynced.dir_state = DirState::Changed;
        self.publish_snapshot();
        Ok(())
    }

    /// Makes `partition.metadata` and the directory durable. The first append does this by itself.
    ///
    /// # Errors
    /// I/O errors.
    pub fn sync_identity(&mut self) -> Result<(), LogFault> {
        if self.identity_state == IdentityState::Durable {
            return Ok(());
        }
        self.create_directory()?;
        let path = self.dir.join(PARTITION_METADATA);
        // A sync of an earlier process may have failed, so the cached contents may never have reached the disk.
        if self.sidecar_state == SidecarState::NeedsRewrite {
            self.rewrite_sidecar_file(path.clone())?;
        }
        let disk = &*self.host.disk;
        match disk.open(&path, OpenMode::Write) {
            // An earlier version of Millrace, or another program, created the directory.
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
            opened => opened
                .and_then(|file| file.sync_data())
                .inspect_err(|_| self.sidecar_state = SidecarState::NeedsRewrite)
                .map_err(LogFault::io("sync", &path))?,
        }
        disk.sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))?;
        if let Some(parent) = self.dir.parent() {
            disk.sync_dir(parent).map_err(LogFault::io("sync", parent))?;
        }
        self.identity_state = IdentityState::Durable;
        Ok(())
    }
}
