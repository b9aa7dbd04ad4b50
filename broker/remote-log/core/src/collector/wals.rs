//! Deletes the objects of write-ahead logs that are flushed, one request's keys at a time.
//!
//! Seals are never deleted, because a paused writer could then write in their place and acknowledge records.

use std::sync::Arc;

use ids::MetadataOffset;
use metadata::image::Image;

use super::topics::{kept_below, offset_after_rollback};
use crate::keys::{WAL, parse_wal_object};
use crate::mutants::{self, Mutant};
use crate::step::{Outcome, StoreRequest};

#[derive(Debug)]
pub(super) struct WalSweep {
    /// An image of which the store has a copy.
    image: Arc<Image>,
    /// A takeover may still need the WALs that were opened below this offset, whether or not the image has them.
    lost_below: Option<MetadataOffset>,
    request_keys: usize,
    listed_to: Option<String>,
    is_listed: bool,
    to_delete: Vec<String>,
}

impl WalSweep {
    pub(super) fn new(image: Arc<Image>, request_keys: usize) -> Self {
        let lost_below = if image.diskless_partitions().any(|id| image.has_lost_wals(id)) {
            offset_after_rollback(&image)
        } else {
            kept_below(&image)
        };
        Self {
            image,
            lost_below,
            request_keys,
            listed_to: None,
            is_listed: false,
            to_delete: Vec::new(),
        }
    }

    /// Returns `None` when the sweep has finished, or after another rollback.
    pub(super) fn next_request(&self, current: &Image) -> Option<StoreRequest> {
        if offset_after_rollback(current) != offset_after_rollback(&self.image) {
            return None;
        }
        if !self.to_delete.is_empty() {
            return Some(StoreRequest::Delete {
                keys: self.to_delete.clone(),
            });
        }
        (!self.is_listed).then(|| StoreRequest::ListSizes {
            prefix: WAL.to_owned(),
            after: self.listed_to.clone(),
            limit: self.request_keys,
        })
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        let Outcome::ListedSizes(objects) = outcome else {
            self.is_listed |= matches!(outcome, Outcome::Refused(_));
            return self.to_delete.clear();
        };
        self.is_listed = objects.len() < self.request_keys;
        self.listed_to = objects.last().map(|(key, _)| key.clone());
        let with_records = objects
            .into_iter()
            .filter(|(_, size)| *size > 0 || mutants::is_selected(Mutant::SealsDeleted));
        self.to_delete = with_records
            .map(|(key, _)| key)
            .filter(|key| self.is_flushed(key))
            .collect();
    }

    fn is_flushed(&self, key: &str) -> bool {
        parse_wal_object(key).is_some_and(|(id, number)| {
            let is_known = self.lost_below <= Some(id.opened_at) && id.opened_at < self.image.next_offset;
            is_known
                && self
                    .image
                    .wal
                    .logs
                    .get(&id)
                    .is_none_or(|wal| number < wal.first_live)
        })
    }
}
