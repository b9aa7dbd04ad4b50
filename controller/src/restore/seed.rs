//! A seed: a backup, and the Raft state in which the restored quorum starts. All functions here block on disk I/O.
//!
//! The file is `MRSEED01`, the length and the CRC-32C of the header, the header, and the backup file.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use bytes::{Buf, BufMut, Bytes};
use config::split_host_port;
use grpc::backup::Backup;
use grpc::{Message, v1};
use host::Disk;
use ids::{ControllerId, DirectoryId, Uuid};

const SEED_FILE: &str = "metadata.seed";
/// Stored in the log directory, and so replaced together with the log that it describes.
const RESTORE_POINT_FILE: &str = "restore-point";
const MAGIC: &[u8; 8] = b"MRSEED01";
/// Leaves room for the term and the index to grow.
const LOG_ID_MAX: u64 = i64::MAX.unsigned_abs() / 2;

/// A seed whose checksums were verified.
#[derive(Clone, Debug, PartialEq)]
pub struct Seed {
    pub header: v1::SeedHeader,
    pub backup: Backup,
}

impl Seed {
    /// Checks that controller `me` can start from this seed, and returns the directory ID that the seed assigns to it,
    /// if it is a voter.
    ///
    /// # Errors
    /// A message for the operator.
    pub fn validate(
        &self,
        me: ControllerId,
        configured_cluster_id: Option<&str>,
    ) -> Result<Option<DirectoryId>, String> {
        let Seed { header, backup } = self;
        if let Some(configured) = configured_cluster_id.filter(|id| *id != backup.cluster_id) {
            return Err(format!(
                "it is configured with cluster.id={configured}, but the backup is of cluster {}; use a \
                 backup of that cluster, or correct cluster.id and start it with an empty directory",
                backup.cluster_id
            ));
        }
        // Replay also rejects the feature levels that this release does not support.
        backup.image().map_err(|error| error.to_string())?;
        self.check_header()
            .map_err(|reason| format!("the seed is invalid: {reason}"))?;
        let own = header.voters.iter().find(|voter| voter.id == me.0);
        Ok(own.and_then(|voter| voter.directory.parse().ok().map(DirectoryId)))
    }

    fn check_header(&self) -> Result<(), &'static str> {
        let Seed { header, backup } = self;
        let is_id = |text: &str| text.parse::<Uuid>().is_ok();
        let is_valid = |voter: &v1::SeedVoter| {
            voter.id >= 0 && is_id(&voter.directory) && split_host_port(&voter.address).is_some()
        };
        let ids: BTreeSet<i32> = header.voters.iter().map(|voter| voter.id).collect();
        if ids.is_empty() || ids.len() != header.voters.len() || !header.voters.iter().all(is_valid) {
            return Err("its voter set is malformed");
        }
        if !is_id(&header.founding) || header.founding == backup.founding_id {
            return Err("it has no new founding ID");
        }
        if header.term <= backup.position.last_term.0 || header.term.max(header.index) > LOG_ID_MAX {
            return Err("its term or its index is out of range");
        }
        Ok(())
    }

    /// Stores the seed durably, readable only by this user.
    ///
    /// # Errors
    /// I/O errors.
    pub fn store(&self, metadata_dir: &Path) -> io::Result<()> {
        let header = self.header.encode_to_vec();
        let mut file = MAGIC.to_vec();
        file.put_u32(u32::try_from(header.len()).map_err(io::Error::other)?);
        file.put_u32(crc32c::crc32c(&header));
        file.put_slice(&header);
        file.put_slice(&self.backup.encode());
        host::replace_private_file(&seed_path(metadata_dir), &file)
    }

    /// Returns the stored seed, if there is one.
    ///
    /// # Errors
    /// `InvalidData` if the file is damaged; otherwise I/O errors.
    pub fn load(disk: &dyn Disk, metadata_dir: &Path) -> io::Result<Option<Seed>> {
        let path = seed_path(metadata_dir);
        if !disk.exists(&path)? {
            return Ok(None);
        }
        let damaged = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
        let mut file = Bytes::from(disk.read_file(&path, u64::MAX)?);
        let header = take_header(&mut file).ok_or_else(|| damaged("its header is damaged".into()))?;
        let backup = Backup::decode(&file).map_err(|error| damaged(error.to_string()))?;
        Ok(Some(Seed { header, backup }))
    }

    /// Durably records where the log in `log_dir` began.
    ///
    /// # Errors
    /// I/O errors.
    pub fn write_restore_point(&self, disk: &dyn Disk, log_dir: &Path) -> io::Result<()> {
        let text = format!(
            "{} {}\n",
            self.header.founding, self.backup.position.next_offset.0
        );
        host::replace_file(disk, &log_dir.join(RESTORE_POINT_FILE), text.as_bytes())
    }
}

/// Returns the path of the stored seed.
pub fn seed_path(metadata_dir: &Path) -> PathBuf {
    metadata_dir.join(SEED_FILE)
}

/// Returns where the log in `log_dir` began, if it was restored. An unreadable file only makes a second restore
/// stricter.
pub fn read_restore_point(disk: &dyn Disk, log_dir: &Path) -> Option<v1::RestorePoint> {
    let text = String::from_utf8(disk.read_file(&log_dir.join(RESTORE_POINT_FILE), 1024).ok()?).ok()?;
    let (founding, next_offset) = text.strip_suffix('\n')?.split_once(' ')?;
    Some(v1::RestorePoint {
        founding: founding.to_owned(),
        next_offset: next_offset.parse().ok()?,
    })
}

fn take_header(file: &mut Bytes) -> Option<v1::SeedHeader> {
    file.starts_with(MAGIC).then(|| file.advance(MAGIC.len()))?;
    let length = file.try_get_u32().ok()? as usize;
    let checksum = file.try_get_u32().ok()?;
    let header = (length <= file.len()).then(|| file.split_to(length))?;
    (crc32c::crc32c(&header) == checksum).then(|| v1::SeedHeader::decode(header).ok())?
}
