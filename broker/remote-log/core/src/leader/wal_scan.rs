//! Reads the directories of the write-ahead logs (WALs), for a recovery whose newest manifest lacks a pack.

use super::context::LeaderContext;
use crate::format::directory_bytes;
use crate::keys::WAL;
use crate::step::{Outcome, StoreRequest};
use crate::wal::{ObjectPlace, WalRecords};

/// The first read of an object. Few directories are larger.
const FIRST_READ_BYTES: u64 = 64 * 1024;

/// Makes one request at a time, and repeats it until it succeeds.
#[derive(Debug)]
pub(super) struct WalScan {
    pub records: WalRecords,
    listed_to: Option<String>,
    is_listed: bool,
    /// The keys and sizes that are listed and not examined yet.
    unread: Vec<(String, u64)>,
    reading: Option<(ObjectPlace, String)>,
    read_bytes: u64,
}

impl WalScan {
    pub(super) fn new(ctx: &LeaderContext<'_>) -> Self {
        Self {
            records: WalRecords::new(ctx.image, ctx.partition),
            listed_to: None,
            is_listed: false,
            unread: Vec::new(),
            reading: None,
            read_bytes: FIRST_READ_BYTES,
        }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.is_listed && self.reading.is_none()
    }

    /// Returns `None` once `records` is complete.
    pub(super) fn next_request(&mut self, ctx: &LeaderContext<'_>) -> Option<StoreRequest> {
        while self.reading.is_none()
            && let Some((key, size_bytes)) = self.unread.pop()
        {
            let object = self.records.needed_object(ctx.image, &key, size_bytes);
            self.reading = object.map(|object| (object, key));
        }
        match &self.reading {
            Some((_, key)) => Some(StoreRequest::Get {
                key: key.clone(),
                range: 0..self.read_bytes,
            }),
            None if self.is_listed => None,
            None => Some(StoreRequest::ListSizes {
                prefix: WAL.to_owned(),
                after: self.listed_to.clone(),
                limit: ctx.settings().request_keys,
            }),
        }
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::ListedSizes(objects) => {
                self.is_listed = objects.is_empty();
                self.listed_to = objects.last().map(|(key, _)| key.clone());
                self.unread = objects;
            }
            Outcome::Read(start) => {
                let start = start.unwrap_or_default();
                if start.len() as u64 == self.read_bytes && self.read_bytes < directory_bytes(&start) {
                    self.read_bytes = directory_bytes(&start);
                } else if let Some((object, _)) = self.reading.take() {
                    self.records.add(object, &start);
                    self.read_bytes = FIRST_READ_BYTES;
                }
            }
            _ => {}
        }
    }
}
