//! Reads the directories of the packs after a metadata rollback, once for all partitions of a broker.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ids::{MetadataOffset, Moment};
use metadata::remote_log::ObjectId;

use super::discovery::READS_MAX;
use super::step::{PackRequest, Poll, Purpose, RETRY_PAUSE, WalStep};
use crate::cache::UnreadableObject;
use crate::format::{FormatError, PackDirectory, directory_bytes};
use crate::keys::{self, PACKS};
use crate::pack_catalog::PackCatalog;
use crate::settings::WalSettings;
use crate::step::{Outcome, StoreRequest};

/// A partition may be offline until a scan finds the pack that an operator has restored.
const SCAN_INTERVAL_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct PackScanner {
    /// The result of the last scan, while a partition of this broker needs it.
    pub result: Option<Result<Arc<PackCatalog>, UnreadableObject>>,
    /// The last rollback that the image has shown.
    written_below: MetadataOffset,
    scan: Option<Scan>,
    scans: u64,
    /// A scan is repeated while it is needed, because a late deletion can outdate it.
    scan_at: Moment,
}

#[derive(Debug)]
struct Scan {
    catalog: PackCatalog,
    pack_cutoff: MetadataOffset,
    listed_to: Option<String>,
    unsent: Vec<PackRequest>,
    in_flight: usize,
}

impl PackScanner {
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) {
        let image = poll.ctx.image;
        let written_below = image
            .rollback
            .last
            .map(|rollback| rollback.raised_to.next_offset)
            .unwrap_or_default();
        let is_needed =
            poll.ctx.is_store_verified && poll.led.keys().any(|id| image.is_remote_log_stale(*id));
        if !is_needed || self.written_below != written_below {
            self.result = None;
            self.scan = None;
            self.scan_at = poll.ctx.now;
            self.written_below = written_below;
        }
        if is_needed && self.scan.is_none() && self.scan_at <= poll.ctx.now {
            self.scans += 1;
            self.scan = Some(Scan {
                catalog: PackCatalog {
                    written_below,
                    ..PackCatalog::default()
                },
                pack_cutoff: image.wal.pack_cutoff,
                listed_to: None,
                unsent: vec![PackRequest::List],
                in_flight: 0,
            });
        }
    }

    pub(super) fn send_requests(&mut self, poll: &mut Poll<'_>) {
        let Some(scan) = &mut self.scan else { return };
        while scan.in_flight < READS_MAX
            && let Some(purpose) = scan.unsent.pop()
        {
            let request = match purpose {
                PackRequest::List => StoreRequest::List {
                    prefix: PACKS.to_owned(),
                    after: scan.listed_to.clone(),
                    limit: poll.settings.request_keys,
                },
                PackRequest::Directory(pack, size_bytes) => StoreRequest::Get {
                    key: keys::pack(pack),
                    range: 0..size_bytes,
                },
            };
            scan.in_flight += 1;
            poll.push(Purpose::PackScan(self.scans, purpose), WalStep::Store(request));
        }
    }

    pub(super) fn complete(
        &mut self,
        number: u64,
        request: PackRequest,
        outcome: Outcome,
        settings: &WalSettings,
        now: Moment,
    ) {
        if number != self.scans {
            return;
        }
        let Some(mut scan) = self.scan.take() else {
            return;
        };
        scan.in_flight -= 1;
        match (request, outcome) {
            (PackRequest::List, Outcome::Listed(keys)) => scan.on_listed(keys, settings),
            (PackRequest::Directory(pack, requested), Outcome::Read(bytes)) => {
                if let Err(reason) = scan.on_read(pack, requested, bytes) {
                    return self.fail(pack, reason, now);
                }
            }
            (PackRequest::Directory(pack, _), Outcome::Refused(reason)) => {
                return self.fail(pack, FormatError::Refused(reason), now);
            }
            _ => scan.unsent.push(request),
        }
        if scan.in_flight == 0 && scan.unsent.is_empty() {
            self.result = Some(Ok(scan.catalog.into()));
            self.scan_at = now.after(settings.flush_interval.min(SCAN_INTERVAL_MAX));
        } else {
            self.scan = Some(scan);
        }
    }

    fn fail(&mut self, pack: ObjectId, reason: FormatError, now: Moment) {
        let key = keys::pack(pack);
        self.result = Some(Err(UnreadableObject { key, reason }));
        self.scan_at = now.after(RETRY_PAUSE);
    }
}

impl Scan {
    fn on_listed(&mut self, mut listed: Vec<String>, settings: &WalSettings) {
        let usable = self.pack_cutoff..self.catalog.written_below;
        let packs = listed.iter().filter_map(|key| keys::parse_pack(key));
        for pack in packs.filter(|pack| usable.contains(&pack.written_at)) {
            self.catalog.packs.insert(pack);
            self.unsent
                .push(PackRequest::Directory(pack, settings.directory_bytes));
        }
        if listed.len() >= settings.request_keys {
            self.listed_to = listed.pop();
            self.unsent.push(PackRequest::List);
        }
    }

    fn on_read(&mut self, pack: ObjectId, requested: u64, bytes: Option<Bytes>) -> Result<(), FormatError> {
        let bytes = bytes.ok_or(FormatError::Missing)?;
        if bytes.len() as u64 == requested && requested < directory_bytes(&bytes) {
            self.unsent
                .push(PackRequest::Directory(pack, directory_bytes(&bytes)));
            return Ok(());
        }
        let manifests = PackDirectory::decode(pack, &bytes)?.0.into_iter();
        self.catalog
            .manifests
            .extend(manifests.map(|manifest| ((manifest.partition, manifest.object.id), manifest)));
        Ok(())
    }
}
