//! Malformed frames, false lengths and idle connections get the right error or a close, with no panic and no memory
//! growth.
#![cfg(feature = "nightly")]

use harness::cluster::Cluster;

use super::malformed;
use crate::cases;
use crate::report::Report;

/// Number of idle connections that a broker must tolerate.
const SILENT: usize = 2_000;

/// Maximum memory growth over all checks.
const GROWTH_BYTES_MAX: u64 = 24 << 20;

/// Runs the malformed input checks.
pub fn checks(report: &mut Report) {
    if !report.selects_any("hostile") {
        return;
    }
    let cluster = match Cluster::builder().start() {
        Ok(cluster) => cluster,
        Err(error) => return report.check("hostile", || Err(error)),
    };
    let id = cluster.brokers()[0];
    // Warm up first: the first connections allocate memory that later ones reuse.
    let before = malformed::bad_lengths(&cluster).and_then(|_| cluster.process_stats(id));
    report.check("hostile lengths", || malformed::bad_lengths(&cluster));
    report.check("hostile bodies", || malformed::absurd_lengths(&cluster));
    report.check("hostile silence", || {
        malformed::idle_connections(&cluster, SILENT)
    });
    report.check("hostile memory", || {
        let (before, after) = (before?.resident_bytes, cluster.process_stats(id)?.resident_bytes);
        let grown = after.saturating_sub(before);
        anyhow::ensure!(
            grown < GROWTH_BYTES_MAX,
            "from {} MiB to {} MiB",
            before >> 20,
            after >> 20
        );
        Ok(format!("{} MiB before, {} MiB after", before >> 20, after >> 20))
    });
    report.check("hostile logs", || cases::check_logs(cluster));
}
