//! Keeps the metadata on disk private. The log, its snapshots and its history contain credentials and other secrets.
//!
//! New files are private through the process's umask. This module restricts the files that an earlier release, a
//! restore or Kubernetes' `fsGroup` left accessible. It must not change the data directory itself: that may be shared
//! with a broker, or be the root of a volume, whose permissions the kubelet checks.

use std::path::{Path, PathBuf};

use host::Disk;

use crate::startup_recovery::{DAMAGED_DIR_PREFIX, LOG_DIR, REPLACED_DIR_PREFIX};

/// Makes the metadata in the data directory `dir` private. A failure is only logged, because some volumes do not
/// support permissions or belong to another user.
pub fn restrict(disk: &dyn Disk, dir: &Path) {
    let entries = |dir: &Path| {
        disk.list(dir)
            .unwrap_or_default()
            .into_iter()
            .map(|entry| entry.name)
    };
    let log_dir = dir.join(LOG_DIR);
    let mut paths: Vec<PathBuf> = vec![log_dir.clone()];
    // An operator may have linked one of these to another disk.
    paths.extend(entries(&log_dir).map(|name| log_dir.join(name)));
    let earlier_logs = entries(dir).filter(|name| {
        [DAMAGED_DIR_PREFIX, REPLACED_DIR_PREFIX]
            .iter()
            .filter_map(|prefix| name.strip_prefix(prefix))
            .any(|number| number.parse::<u32>().is_ok())
    });
    paths.extend(earlier_logs.map(|name| dir.join(name)));
    let failures: Vec<_> = paths
        .iter()
        .filter_map(|path| Some((path, disk.make_private(path).err()?)))
        .collect();
    if let Some((path, fault)) = failures.first() {
        tracing::warn!(path = %path.display(), %fault, "cannot make the metadata files private; they contain secrets, so check who can read them");
    }
}
