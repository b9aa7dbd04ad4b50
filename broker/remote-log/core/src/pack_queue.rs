//! Combines the small uploads of a broker's diskless partitions, so that requests grow with bytes and not with partitions.

use std::collections::VecDeque;

use ids::Moment;
use metadata::remote_log::{ObjectId, PackPosition};

use crate::format::PackItem;
use crate::keys;
use crate::settings::RemoteSettings;
use crate::step::StoreRequest;

/// The items that wait for the next pack, each with the time of its arrival and its sender. A sender has at most one.
#[derive(Debug)]
pub struct PackQueue<Sender> {
    settings: RemoteSettings,
    waiting: VecDeque<(Moment, PackItem, Sender)>,
    waiting_bytes: u64,
}

impl<Sender> PackQueue<Sender> {
    /// Creates an empty queue.
    pub fn new(settings: RemoteSettings) -> Self {
        Self {
            settings,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
        }
    }

    /// Adds an item.
    pub fn push(&mut self, item: PackItem, sender: Sender, now: Moment) {
        self.waiting_bytes += u64::from(item.size_bytes());
        self.waiting.push_back((now, item, sender));
        self.assert_invariants();
    }

    /// Returns when the next pack is due, or `None` if nothing waits.
    pub fn due_at(&self) -> Option<Moment> {
        let (first_at, ..) = self.waiting.front()?;
        let is_full = u64::from(self.settings.segment_bytes) <= self.waiting_bytes;
        Some(if is_full {
            *first_at
        } else {
            first_at.after(self.settings.packs.linger)
        })
    }

    /// Returns the upload of the next pack if it is due, and the position that each sender gets once it has succeeded.
    pub fn take_due(
        &mut self,
        now: Moment,
        random: impl FnOnce() -> u64,
    ) -> Option<(StoreRequest, Vec<(Sender, PackPosition)>)> {
        if now < self.due_at()? {
            return None;
        }
        let mut items = Vec::new();
        let mut senders = Vec::new();
        let mut pack_bytes = 0;
        let limit = u64::from(self.settings.segment_bytes);
        while let Some((_, item, sender)) = self.waiting.pop_front_if(|(_, item, _)| {
            items.is_empty() || pack_bytes + u64::from(item.size_bytes()) <= limit
        }) {
            pack_bytes += u64::from(item.size_bytes());
            items.push(item);
            senders.push(sender);
        }
        self.waiting_bytes -= pack_bytes;
        let id = ObjectId {
            written_at: items.iter().map(|item| item.name.id.written_at).max()?,
            random: random(),
        };
        let (parts, positions) = PackItem::encode_all(id, items);
        let key = keys::pack(id);
        self.assert_invariants();
        Some((
            StoreRequest::Put { key, parts },
            senders.into_iter().zip(positions).collect(),
        ))
    }

    fn assert_invariants(&self) {
        assert!(
            self.waiting_bytes == 0 || !self.waiting.is_empty(),
            "an empty queue has no waiting bytes"
        );
    }
}
