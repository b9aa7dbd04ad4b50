//! Applies `retention.ms` and `retention.bytes` to a remote log.

use ids::Offset;

use super::RemoteReader;
use crate::cache::RemoteError;
use crate::format::Summary;
use crate::settings::TopicPolicy;

/// The result of a walk over the segments from the oldest, which stops at the first one that must stay.
#[derive(Clone, Copy, Debug)]
pub struct Expiry {
    /// The log start offset that retention requires.
    pub start: Offset,
    /// The size of the segments below it.
    pub expired_bytes: u64,
    /// The bytes above `retention.bytes`.
    excess_bytes: u64,
    /// Older segments have expired.
    oldest_timestamp: i64,
}

impl Expiry {
    fn expire(&mut self, segments: Summary) -> bool {
        let is_excess = self.excess_bytes > 0 && segments.size_bytes <= self.excess_bytes;
        let expires =
            segments.end <= self.start || is_excess || segments.largest_timestamp < self.oldest_timestamp;
        if expires {
            self.start = self.start.max(segments.end);
            self.expired_bytes += segments.size_bytes;
            self.excess_bytes = self.excess_bytes.saturating_sub(segments.size_bytes);
        }
        expires
    }
}

impl RemoteReader<'_> {
    /// Returns what retention deletes at `wall_ms`. `uncopied_bytes` is the size of the log after the remote end.
    ///
    /// # Errors
    /// A [`RemoteError`].
    pub fn expiry(
        &mut self,
        policy: TopicPolicy,
        log_start: Offset,
        uncopied_bytes: u64,
        wall_ms: i64,
    ) -> Result<Expiry, RemoteError> {
        let log = self.log;
        let total_bytes = self.log.size_bytes + uncopied_bytes;
        let mut expiry = Expiry {
            start: log_start,
            expired_bytes: 0,
            excess_bytes: policy
                .retention_bytes
                .map_or(0, |limit| total_bytes.saturating_sub(limit)),
            oldest_timestamp: policy.retention.map_or(i64::MIN, |age| {
                wall_ms.saturating_sub_unsigned(age.as_millis() as u64)
            }),
        };
        let whole_log = Summary {
            start: log.start,
            end: log.end,
            size_bytes: log.size_bytes,
            segments: log.segments,
            max_timestamp: log.largest_timestamp,
            largest_timestamp: log.largest_timestamp,
            aborted_from: None,
        };
        // These cases need no manifest, so they also work while the store is down.
        if expiry.expire(whole_log) || (expiry.excess_bytes == 0 && policy.retention.is_none()) {
            return Ok(expiry);
        }
        let manifest = self.manifest()?;
        for page in &manifest.pages {
            if !expiry.expire(page.summary)
                && !self
                    .page(page)?
                    .live_segments(page)
                    .iter()
                    .all(|segment| expiry.expire(segment.summary))
            {
                return Ok(expiry);
            }
        }
        for segment in &manifest.segments {
            if !expiry.expire(segment.summary) {
                break;
            }
        }
        Ok(expiry)
    }
}
