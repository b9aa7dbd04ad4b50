//! Whose a log directory is, as its `meta.properties` says.

use std::path::{Path, PathBuf};

use crate::errors::LogFault;
use crate::files::{LogHost, read_if_exists};
use ids::DirectoryId;
use ids::meta_properties::MetaProperties;

const META_PROPERTIES: &str = "meta.properties";

/// The owner and the ID of a log directory, from its `meta.properties`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirIdentity {
    /// The cluster.
    pub cluster_id: String,
    /// The node.
    pub node_id: i32,
    /// Kafka before 3.7 wrote none.
    pub directory_id: Option<DirectoryId>,
}

/// Who opens a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirOwner {
    /// The cluster that it belongs to.
    pub cluster_id: String,
    /// The node.
    pub node_id: i32,
}

/// Why a directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogDirError {
    /// Another process has it open.
    #[error("{} is in use by another process", path.display())]
    InUse {
        /// The lock file.
        path: PathBuf,
    },
    /// It belongs to another cluster.
    #[error("{} belongs to cluster {stored}, not to {expected}", path.display())]
    ClusterIdMismatch {
        /// The directory.
        path: PathBuf,
        /// Whose it is.
        stored: String,
        /// Who asked.
        expected: String,
    },
    /// It belongs to another node.
    #[error("{} belongs to node {stored}, not to {expected}", path.display())]
    NodeIdMismatch {
        /// The directory.
        path: PathBuf,
        /// Whose it is.
        stored: i32,
        /// Who asked.
        expected: i32,
    },
    /// Its `meta.properties` cannot be understood.
    #[error("{}: {reason}", path.display())]
    InvalidMetaProperties {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The machine failed.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

/// What the directory says; `None` if it says nothing yet.
pub(super) fn read(host: &LogHost, path: &Path) -> Result<Option<DirIdentity>, LogDirError> {
    let file = path.join(META_PROPERTIES);
    let Some(bytes) = read_if_exists(host, &file)? else {
        return Ok(None);
    };
    let invalid = |reason| LogDirError::InvalidMetaProperties {
        path: file.clone(),
        reason,
    };
    let text = host::decode_text(&bytes).map_err(|error| invalid(error.to_string()))?;
    let meta = MetaProperties::parse(&text).map_err(|error| invalid(error.to_string()))?;
    Ok(Some(DirIdentity {
        cluster_id: meta
            .cluster_id
            .ok_or_else(|| invalid("the file has no cluster.id".to_owned()))?,
        node_id: meta.node_id,
        directory_id: meta.directory_id,
    }))
}

/// What it says, if `owner` may use it.
pub(super) fn verify_owner(
    path: &Path,
    meta: DirIdentity,
    owner: &DirOwner,
) -> Result<DirIdentity, LogDirError> {
    if meta.cluster_id != owner.cluster_id {
        let (path, expected) = (path.to_owned(), owner.cluster_id.clone());
        return Err(LogDirError::ClusterIdMismatch {
            path,
            stored: meta.cluster_id,
            expected,
        });
    }
    if meta.node_id != owner.node_id {
        let path = path.to_owned();
        return Err(LogDirError::NodeIdMismatch {
            path,
            stored: meta.node_id,
            expected: owner.node_id,
        });
    }
    Ok(meta)
}

/// Gives it to `owner`, under an id that no other directory has, which is returned. So does a directory get its id that Kafka
/// wrote before it gave them any.
pub(super) fn create_identity(
    host: &LogHost,
    path: &Path,
    owner: &DirOwner,
) -> Result<DirectoryId, LogDirError> {
    let mut id = [0; 16];
    // The smallest hundred ids are kept for special meanings by Kafka.
    while id[..15] == [0; 15] {
        host.entropy.fill(&mut id);
    }
    let meta = MetaProperties {
        cluster_id: Some(owner.cluster_id.clone()),
        founding_id: None,
        node_id: owner.node_id,
        directory_id: Some(DirectoryId(ids::Uuid::from_bytes(id))),
    };
    let file = path.join(META_PROPERTIES);
    host::replace_file(&*host.disk, &file, meta.render().as_bytes()).map_err(LogFault::io("write", &file))?;
    Ok(DirectoryId(ids::Uuid::from_bytes(id)))
}
