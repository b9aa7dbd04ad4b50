//! The identity of a log directory, stored in its `meta.properties`.

use std::path::{Path, PathBuf};

use crate::errors::LogFault;
use crate::files::{LogHost, read_if_exists};
use ids::DirectoryId;
use ids::meta_properties::MetaProperties;

const META_PROPERTIES: &str = "meta.properties";

/// The owner and the ID of a log directory, from its `meta.properties`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirIdentity {
    pub cluster_id: String,
    pub node_id: i32,
    /// `None` if Kafka before 3.7 wrote the file.
    pub directory_id: Option<DirectoryId>,
}

/// The cluster and node that open a log directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirOwner {
    pub cluster_id: String,
    pub node_id: i32,
}

/// The reason why a log directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogDirError {
    /// Another process has locked the directory.
    #[error("{} is in use by another process", path.display())]
    InUse { path: PathBuf },
    #[error("{} belongs to cluster {stored}, not to {expected}", path.display())]
    ClusterIdMismatch {
        path: PathBuf,
        stored: String,
        expected: String,
    },
    #[error("{} belongs to node {stored}, not to {expected}", path.display())]
    NodeIdMismatch {
        path: PathBuf,
        stored: i32,
        expected: i32,
    },
    /// The directory's `meta.properties` cannot be parsed.
    #[error("{}: {reason}", path.display())]
    InvalidMetaProperties { path: PathBuf, reason: String },
    /// An I/O failure.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

/// Reads the directory's identity. Returns `None` if it has none yet.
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

/// Returns the identity if the directory belongs to `owner`.
pub(super) fn verify_owner(
    path: &Path,
    meta: DirIdentity,
    owner: &DirOwner,
) -> Result<DirIdentity, LogDirError> {
    if meta.cluster_id != owner.cluster_id {
        let path = path.to_owned();
        let expected = owner.cluster_id.clone();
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

/// Writes an identity for `owner` with a new unique directory ID, and returns the ID. This also assigns an ID to a
/// directory from a Kafka version that wrote none.
pub(super) fn create_identity(
    host: &LogHost,
    path: &Path,
    owner: &DirOwner,
) -> Result<DirectoryId, LogDirError> {
    let mut id = [0; 16];
    // Kafka reserves the lowest hundred IDs.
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
