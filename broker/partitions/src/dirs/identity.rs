//! Checks that the log directories belong to this node and to a single cluster.
//!
//! This module must not change their contents.

use std::path::PathBuf;

use host::LockGuard;
use local_log::{LogDir, LogDirError, LogFault, LogHost};

use super::duplicates::DuplicateLogs;

/// The reason that the log directories cannot be used together.
#[derive(Debug, thiserror::Error)]
pub enum LogDirsError {
    /// One directory is unusable.
    #[error(transparent)]
    Unusable(#[from] LogDirError),
    /// Two paths refer to the same directory.
    #[error("{} and {} are the same directory; list it only once", .0.display(), .1.display())]
    DuplicatePath(PathBuf, PathBuf),
    /// Two directories belong to different clusters.
    #[error("{} belongs to cluster {held}, but another log directory belongs to cluster {other}", path.display())]
    MixedClusters {
        /// The second directory.
        path: PathBuf,
        /// The second directory's cluster ID.
        held: String,
        /// The first directory's cluster ID.
        other: String,
    },
    /// A directory belongs to another node.
    #[error("{} belongs to node {held}, but this is node {given}", path.display())]
    NodeIdMismatch {
        path: PathBuf,
        /// The stored node ID.
        held: i32,
        /// This node's ID.
        given: i32,
    },
    /// A directory's cluster ID differs from `cluster.id`.
    #[error("{} belongs to cluster {held}, but cluster.id is {given}", path.display())]
    ClusterIdMismatch {
        path: PathBuf,
        /// The stored cluster ID.
        held: String,
        /// The configured cluster ID.
        given: String,
    },
    /// Partitions are stored in several directories (L-25).
    #[error("{0}")]
    DuplicatePartitions(DuplicateLogs),
}

/// Log directories that are locked against other processes.
pub struct LockedDirs {
    pub(super) host: LogHost,
    pub(super) paths: Vec<PathBuf>,
    pub(super) guards: Vec<LockGuard>,
}

/// Locks all log directories.
///
/// # Errors
/// A directory is in use, listed twice, or not writable.
pub fn lock(host: LogHost, paths: &[PathBuf]) -> Result<LockedDirs, LogDirsError> {
    let mut guards = Vec::new();
    for path in paths {
        if let Some(same) = paths[..guards.len()]
            .iter()
            .find(|before| host::is_same_file(before, path))
        {
            return Err(LogDirsError::DuplicatePath(same.clone(), path.clone()));
        }
        host::check_new_data_dir(&*host.disk, path).map_err(|source| {
            LogDirError::from(LogFault::Io {
                operation: "create",
                path: path.clone(),
                source,
            })
        })?;
        guards.push(LogDir::lock(&host, path)?);
    }
    Ok(LockedDirs {
        host,
        paths: paths.to_vec(),
        guards,
    })
}

/// Returns the cluster ID stored in the directories, if any. Opens and changes nothing.
///
/// # Errors
/// They belong to another node, or do not all belong to the same cluster.
pub fn read_cluster_id(
    host: &LogHost,
    paths: &[PathBuf],
    node: i32,
    configured: Option<&str>,
) -> Result<Option<String>, LogDirsError> {
    let mut cluster: Option<String> = None;
    for path in paths {
        let Some(identity) = LogDir::read_meta_properties(host, path)? else {
            continue;
        };
        if identity.node_id != node {
            return Err(LogDirsError::NodeIdMismatch {
                path: path.clone(),
                held: identity.node_id,
                given: node,
            });
        }
        let held = identity.cluster_id;
        if let Some(given) = configured.filter(|given| *given != held) {
            return Err(LogDirsError::ClusterIdMismatch {
                path: path.clone(),
                held,
                given: given.to_owned(),
            });
        }
        match &cluster {
            Some(other) if *other != held => {
                return Err(LogDirsError::MixedClusters {
                    path: path.clone(),
                    held,
                    other: other.clone(),
                });
            }
            _ => cluster = Some(held),
        }
    }
    Ok(cluster)
}
