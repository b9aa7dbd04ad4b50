//! Deletes the packs that no partition uses any more.
//!
//! ```text
//!  a listing shows unused packs ─► wait for flushes ─► raise the pack cutoff ─► a metadata copy has the cutoff
//!                                                   ─► wait for readers ─► delete the packs below it
//! ```
//!
//! The cutoff is what makes this safe, because the controller rejects a pointer that uses a pack below it.

use ids::{MetadataOffset, Moment};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::remote_log::RemoteChange;
use metadata::wal::{WalImage, WalRequest};

use super::context::CollectorStep;
use super::topics::{kept_below, offset_after_rollback};
use crate::keys::{PACKS, parse_pack};
use crate::settings::RemoteSettings;
use crate::step::{Outcome, StoreRequest};

#[derive(Debug)]
pub(super) struct PackSweep {
    settings: RemoteSettings,
    rollback: Option<MetadataOffset>,
    /// The next offset and the pack cutoff of the last metadata copy that this broker has stored.
    copied_offset: MetadataOffset,
    copied_cutoff: MetadataOffset,
    /// The time by which the readers of the packs below `copied_cutoff` have finished.
    deletable_at: Moment,
    must_list: bool,
    /// The last pack that the store has kept, while more pages follow.
    skipped_to: Option<String>,
    listed: Vec<String>,
    to_delete: Vec<String>,
    /// The next cutoff, and when to request it.
    next_cutoff: Option<(MetadataOffset, Moment)>,
    is_raising_cutoff: bool,
}

impl PackSweep {
    pub(super) fn new(settings: RemoteSettings) -> Self {
        Self {
            settings,
            rollback: None,
            copied_offset: MetadataOffset(0),
            copied_cutoff: MetadataOffset(0),
            deletable_at: Moment::START,
            must_list: false,
            skipped_to: None,
            listed: Vec::new(),
            to_delete: Vec::new(),
            next_cutoff: None,
            is_raising_cutoff: false,
        }
    }

    /// Records that the store's newest metadata copy is this image.
    pub(super) fn on_copied(&mut self, copy: &Image, now: Moment) {
        if self.rollback != offset_after_rollback(copy) {
            *self = Self {
                rollback: offset_after_rollback(copy),
                ..Self::new(self.settings)
            };
        }
        if self.copied_cutoff != copy.wal.pack_cutoff {
            self.copied_cutoff = copy.wal.pack_cutoff;
            self.deletable_at = now.after(self.settings.delete_delay);
        }
        // A cluster that has never had a diskless topic pays for no listing here.
        self.must_list |= self.copied_offset != copy.next_offset && copy.wal != WalImage::default();
        self.copied_offset = copy.next_offset;
    }

    /// Looks for packs that arrived late or were never committed.
    pub(super) fn request_listing(&mut self) {
        self.must_list = true;
    }

    /// Returns a step, or the time at which there may be one.
    pub(super) fn next_step(&mut self, image: &Image, now: Moment) -> Result<CollectorStep, Option<Moment>> {
        if self.rollback != offset_after_rollback(image) || !RequiredLevel::FOR_DISKLESS.is_met(image) {
            return Err(None);
        }
        self.examine_listing(image, now);
        let due_cutoff = self.next_cutoff.filter(|(_, at)| *at <= now);
        self.is_raising_cutoff = due_cutoff.is_some();
        if let Some((cutoff, _)) = due_cutoff {
            return Ok(CollectorStep::Commit(RemoteChange::Wal(
                WalRequest::RaisePackCutoff(cutoff),
            )));
        }
        if !self.to_delete.is_empty() {
            let keys = self.to_delete.clone();
            return Ok(CollectorStep::Store(StoreRequest::Delete { keys }));
        }
        if self.must_list && self.deletable_at <= now {
            return Ok(CollectorStep::Store(StoreRequest::List {
                prefix: PACKS.to_owned(),
                after: kept_below(image)
                    .map(|offset| format!("{PACKS}{:020}", offset.0))
                    .max(self.skipped_to.clone()),
                limit: self.settings.request_keys,
            }));
        }
        let timers = [
            self.next_cutoff.map(|(_, at)| at),
            self.must_list.then_some(self.deletable_at),
        ];
        Err(timers.into_iter().flatten().min())
    }

    pub(super) fn complete(&mut self, outcome: Outcome, now: Moment) {
        match (outcome, &mut self.next_cutoff) {
            (Outcome::Listed(keys), _) => self.on_listed(keys),
            (Outcome::Rejected, Some((_, at))) => *at = now.after(self.settings.failure_pause()),
            (Outcome::Undeleted(mut objects), _) => {
                self.to_delete.clear();
                self.skipped_to = if self.must_list {
                    objects.pop().map(|object| object.key)
                } else {
                    None
                };
            }
            (Outcome::Refused(_), _) => {
                self.to_delete.clear();
                self.must_list = false;
            }
            _ if self.is_raising_cutoff => self.next_cutoff = None,
            _ => self.to_delete.clear(),
        }
    }

    fn on_listed(&mut self, keys: Vec<String>) {
        let is_page_full = keys.len() >= self.settings.request_keys;
        let is_deletable =
            |key: &String| parse_pack(key).is_some_and(|pack| pack.written_at < self.copied_cutoff);
        (self.to_delete, self.listed) = keys.into_iter().partition(is_deletable);
        self.must_list = is_page_full && !self.to_delete.is_empty();
        if !self.must_list {
            self.skipped_to = None;
        }
    }

    fn examine_listing(&mut self, image: &Image, now: Moment) {
        let listed = std::mem::take(&mut self.listed);
        if listed.is_empty() || self.next_cutoff.is_some() {
            return;
        }
        let unused = image.wal.pack_cutoff..image.max_pack_cutoff();
        if listed
            .iter()
            .filter_map(|key| parse_pack(key))
            .any(|pack| unused.contains(&pack.written_at))
        {
            self.next_cutoff = Some((unused.end, now.after(self.settings.packs.cutoff_delay)));
        }
    }
}
