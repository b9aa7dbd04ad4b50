//! Keeps the latest scans between the requests that advance them.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use cli_records::search::query::RecordQuery;
use cli_records::search::scan::Scan;

use super::export::Export;

/// Each scan holds up to a few MiB of records, and a connection to each leader.
const SCANS_MAX: usize = 16;

/// A scan that is `None` until its first request has started it.
pub type SharedScan = Arc<tokio::sync::Mutex<Option<Scan<Export>>>>;

/// The scans by session and query, least recently used first. The pages of one session that show the same query share
/// a scan.
#[derive(Debug, Default)]
pub struct ScanCache(Mutex<VecDeque<((String, RecordQuery), SharedScan)>>);

impl ScanCache {
    /// Returns the scan of a query, which is new if there was none.
    pub fn get(&self, session_id: &str, query: &RecordQuery) -> SharedScan {
        let mut scans = self.0.lock();
        let key = (session_id.to_owned(), query.clone());
        let known = scans
            .iter()
            .position(|(other, _)| *other == key)
            .and_then(|index| scans.remove(index));
        let scan = known.map(|(_, scan)| scan).unwrap_or_default();
        if scans.len() == SCANS_MAX {
            scans.pop_front();
        }
        scans.push_back((key, Arc::clone(&scan)));
        scan
    }
}
