//! Whether the log directories belong to this node, to one cluster, and together.
//!
//! Must not: change what they hold.

use std::path::PathBuf;

use host::LockGuard;
use partition_log::{LogDir, LogDirError, LogHost};

use super::duplicates::DuplicateLogs;

/// Why the directories cannot be used together.
#[derive(Debug, thiserror::Error)]
pub enum LogDirsError {
    /// One of them cannot be used.
    #[error(transparent)]
    Unusable(#[from] LogDirError),
    /// Two names lead to one of them.
    #[error("{} and {} are the same directory; list it only once", .0.display(), .1.display())]
    DuplicatePath(PathBuf, PathBuf),
    /// Two of them belong to different clusters.
    #[error("{} belongs to cluster {held}, but another log directory belongs to cluster {other}", path.display())]
    MixedClusters {
        /// The second one.
        path: PathBuf,
        /// Its cluster.
        held: String,
        /// That of the first one.
        other: String,
    },
    /// It belongs to another node.
    #[error("{} belongs to node {held}, but this is node {given}", path.display())]
    NodeIdMismatch {
        /// The directory.
        path: PathBuf,
        /// Whose it is.
        held: i32,
        /// This node.
        given: i32,
    },
    /// It belongs to another cluster than the configuration says.
    #[error("{} belongs to cluster {held}, but cluster.id is {given}", path.display())]
    ClusterIdMismatch {
        /// The directory.
        path: PathBuf,
        /// Whose it is.
        held: String,
        /// As configured.
        given: String,
    },
    /// Partitions lie in several of them (L-25).
    #[error("{0}")]
    DuplicatePartitions(DuplicateLogs),
}

/// Log directories that no other process can take.
pub struct LockedDirs {
    pub(super) host: LogHost,
    pub(super) paths: Vec<PathBuf>,
    pub(super) guards: Vec<LockGuard>,
}

/// Locks all of them.
///
/// # Errors
/// When one is in use, named twice, or cannot be written.
pub fn lock(host: LogHost, paths: &[PathBuf]) -> Result<LockedDirs, LogDirsError> {
    let mut guards = Vec::new();
    for path in paths {
        if let Some(same) = paths[..guards.len()]
            .iter()
            .find(|before| host::is_same_file(before, path))
        {
            return Err(LogDirsError::DuplicatePath(same.clone(), path.clone()));
        }
        guards.push(LogDir::lock(&host, path)?);
    }
    Ok(LockedDirs {
        host,
        paths: paths.to_vec(),
        guards,
    })
}

/// The cluster that the directories say they belong to, if any does. Opens and changes nothing.
///
/// # Errors
/// When they belong to another node, or not to one cluster.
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
