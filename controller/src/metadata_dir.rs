//! The metadata directory: its identity, and the lock that limits it to one process.
//!
//! `meta.properties` has Kafka's format: version, node.id, directory.id and, once known, cluster.id. A directory of
//! another node or cluster is rejected and left unchanged. The caller decides how to handle a damaged file.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{Disk, Entropy, LockGuard, replace_file};
use ids::meta_properties::{MetaProperties, MetaPropertiesError};
use ids::{ControllerId, DirectoryId, Uuid};

use crate::meta_properties;

const META_PROPERTIES: &str = "meta.properties";
const META_BYTES_MAX: u64 = 64 * 1024;

/// The reason why a directory cannot be used. It displays as one line.
#[derive(Debug, thiserror::Error)]
pub enum MetadataDirError {
    /// The directory belongs to another node or cluster, or has contents that Millrace never writes.
    #[error("{}: {reason}", .dir.join(META_PROPERTIES).display())]
    Foreign {
        dir: PathBuf,
        /// The value found and the value expected.
        reason: String,
    },
    /// Another process holds the lock.
    #[error("{0}: another process uses this directory")]
    InUse(PathBuf),
    /// The disk failed.
    #[error("{dir}: {fault}")]
    Io { dir: PathBuf, fault: io::Error },
}

/// A metadata directory that this process has locked.
#[derive(Debug)]
pub struct MetadataDir {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    node: ControllerId,
    id: DirectoryId,
    properties: MetaProperties,
    missing_id_reason: Option<String>,
    _lock: LockGuard,
}

impl MetadataDir {
    /// Locks the directory, creating it if needed, and checks its owner. A new directory gets its ID immediately, so
    /// that the ID never changes afterwards. A damaged `meta.properties` is left as it is.
    ///
    /// # Errors
    /// [`MetadataDirError`].
    pub fn open(
        disk: Arc<dyn Disk>,
        path: &Path,
        node: ControllerId,
        cluster_id: Option<&str>,
        entropy: &dyn Entropy,
    ) -> Result<MetadataDir, MetadataDirError> {
        let failed = |fault| MetadataDirError::Io {
            dir: path.to_owned(),
            fault,
        };
        host::check_new_data_dir(&*disk, path).map_err(failed)?;
        disk.create_dir_all(path).map_err(failed)?;
        let lock = disk
            .lock(&path.join(".lock"))
            .map_err(|fault| match fault.kind() {
                io::ErrorKind::WouldBlock => MetadataDirError::InUse(path.to_owned()),
                _ => failed(fault),
            })?;
        let mut directory = MetadataDir {
            disk,
            path: path.to_owned(),
            node,
            id: DirectoryId(Uuid::generate(|| random_u128(entropy))),
            properties: MetaProperties::default(),
            missing_id_reason: None,
            _lock: lock,
        };
        let missing = if directory
            .disk
            .exists(&path.join(META_PROPERTIES))
            .map_err(failed)?
        {
            directory.read(cluster_id)?;
            let has_id = directory.properties.directory_id.is_some();
            (!has_id && directory.missing_id_reason.is_none()).then_some("it has no directory.id")
        } else {
            Some("the file is missing")
        };
        if let Some(missing) = missing {
            directory.write().map_err(failed)?;
            directory.missing_id_reason = Some(missing.to_owned());
        }
        Ok(directory)
    }

    /// Returns the directory ID.
    pub fn id(&self) -> DirectoryId {
        self.id
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the ID of the directory's cluster, if known.
    pub fn cluster_id(&self) -> Option<&str> {
        self.properties.cluster_id.as_deref()
    }

    /// Returns the random ID that was generated when the cluster was bootstrapped, if known.
    pub fn founding_id(&self) -> Option<&str> {
        self.properties.founding_id.as_deref()
    }

    /// Returns the reason why `meta.properties` gave no directory ID, in which case the ID is new. That is normal for
    /// an empty directory.
    pub fn missing_id_reason(&self) -> Option<&str> {
        self.missing_id_reason.as_deref()
    }

    /// Durably stores the cluster ID.
    ///
    /// # Errors
    /// I/O errors.
    pub fn set_cluster_id(&mut self, cluster_id: &str) -> io::Result<()> {
        self.properties.cluster_id = Some(cluster_id.to_owned());
        self.write()
    }

    /// Durably stores the cluster's founding ID.
    ///
    /// # Errors
    /// I/O errors.
    pub fn set_founding_id(&mut self, founding_id: &str) -> io::Result<()> {
        self.properties.founding_id = Some(founding_id.to_owned());
        self.write()
    }

    /// Durably assigns a new directory ID, which disowns the previous contents. The old `meta.properties` moves to
    /// `backup_dir`.
    ///
    /// # Errors
    /// I/O errors.
    pub fn assign_new_id(&mut self, backup_dir: &Path, entropy: &dyn Entropy) -> io::Result<()> {
        self.disk.rename(
            &self.path.join(META_PROPERTIES),
            &backup_dir.join(META_PROPERTIES),
        )?;
        self.id = DirectoryId(Uuid::generate(|| random_u128(entropy)));
        self.write()
    }

    /// Durably restores the ID that the directory's own log records.
    ///
    /// # Errors
    /// I/O errors.
    pub fn restore_id(&mut self, id: DirectoryId) -> io::Result<()> {
        self.id = id;
        self.write()
    }

    /// Durably stores all three IDs in one step, for a log that was restored from a backup.
    ///
    /// # Errors
    /// I/O errors.
    pub fn set_identity(&mut self, id: DirectoryId, cluster_id: &str, founding_id: &str) -> io::Result<()> {
        self.id = id;
        self.properties.cluster_id = Some(cluster_id.to_owned());
        self.properties.founding_id = Some(founding_id.to_owned());
        self.write()
    }

    fn read(&mut self, expected_cluster: Option<&str>) -> Result<(), MetadataDirError> {
        let read = self
            .disk
            .read_file(&self.path.join(META_PROPERTIES), META_BYTES_MAX);
        let bytes = match read {
            Ok(bytes) => bytes,
            Err(fault) if fault.kind() == io::ErrorKind::InvalidData => {
                self.missing_id_reason = Some(fault.to_string());
                return Ok(());
            }
            Err(fault) => {
                return Err(MetadataDirError::Io {
                    dir: self.path.join(META_PROPERTIES),
                    fault,
                });
            }
        };
        match meta_properties::parse(&bytes, self.node, expected_cluster) {
            Ok(properties) => {
                self.id = properties.directory_id.unwrap_or(self.id);
                self.properties = properties;
            }
            Err(MetaPropertiesError::Damaged(reason)) => self.missing_id_reason = Some(reason),
            Err(MetaPropertiesError::Foreign(reason)) => {
                return Err(MetadataDirError::Foreign {
                    dir: self.path.clone(),
                    reason,
                });
            }
        }
        Ok(())
    }

    fn write(&mut self) -> io::Result<()> {
        self.properties.directory_id = Some(self.id);
        self.properties.node_id = self.node.0;
        let text = format!("#\n{}", self.properties.render());
        replace_file(
            self.disk.as_ref(),
            &self.path.join(META_PROPERTIES),
            text.as_bytes(),
        )
    }
}

/// Returns 128 random bits.
pub fn random_u128(entropy: &dyn Entropy) -> u128 {
    u128::from(entropy.next_u64()) << 64 | u128::from(entropy.next_u64())
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::{OsDisk, SeededEntropy};

    fn open(
        dir: &Path,
        node: i32,
        cluster: Option<&str>,
        seed: u64,
    ) -> Result<MetadataDir, MetadataDirError> {
        let entropy = SeededEntropy::new(seed);
        MetadataDir::open(Arc::new(OsDisk), dir, ControllerId(node), cluster, &entropy)
    }

    #[test]
    fn a_directory_keeps_its_id_and_its_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let mut first = open(dir.path(), 1, None, 1).unwrap();
        let id = first.id();
        first.set_cluster_id("AAAAAAAAAAAAAAAAAAAAAw").unwrap();
        drop(first);

        let again = open(dir.path(), 1, None, 2).unwrap();

        assert_eq!(
            (again.id(), again.cluster_id()),
            (id, Some("AAAAAAAAAAAAAAAAAAAAAw"))
        );
    }

    #[test]
    fn directory_of_another_node_or_cluster_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        open(dir.path(), 1, None, 1)
            .unwrap()
            .set_cluster_id("ours")
            .unwrap();

        let other_node = open(dir.path(), 2, None, 1).unwrap_err().to_string();
        let other_cluster = open(dir.path(), 1, Some("theirs"), 1).unwrap_err().to_string();

        assert!(other_node.ends_with("node.id=1, but this node is configured as node.id=2"));
        assert!(
            other_cluster.ends_with("cluster.id=ours, but this node is configured with cluster.id=theirs")
        );
    }

    #[test]
    fn two_processes_never_share_a_directory() {
        let dir = tempfile::tempdir().unwrap();
        let _first = open(dir.path(), 1, None, 1).unwrap();

        assert!(matches!(
            open(dir.path(), 1, None, 1),
            Err(MetadataDirError::InUse(_))
        ));
    }
}
