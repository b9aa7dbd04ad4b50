//! Restores a cluster once for each object of its bucket that is removed or damaged.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result};

use super::lost_objects::{Loss, LostCluster};

/// Checks every object, and counts the losses that were reported.
pub fn sweep() -> Result<String> {
    let mut lost = LostCluster::new()?;
    let keys = lost.keys();
    // Nothing refers to the newest object of a write-ahead log, so its absence looks like the log's end.
    let newest_wal_object = keys.iter().rfind(|key| key.starts_with("wal/"));
    let (mut restores, mut reported) = (0, 0);
    for key in &keys {
        for loss in [Loss::Removed, Loss::Damaged] {
            if loss == Loss::Damaged || Some(key) != newest_wal_object {
                let is_reported = lost
                    .check(key, loss)
                    .with_context(|| format!("{key}: {loss:?}"))?;
                restores += 1;
                reported += usize::from(is_reported);
            }
        }
    }
    Ok(format!(
        "{} objects, {restores} restores: {reported} losses reported, the others harmless, no intact record lost",
        keys.len()
    ))
}
