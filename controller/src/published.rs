//! The committed state for readers and followers: [`controller_core::feed`] behind a lock, with a change notification.
//!
//! This module must not wait, or decide what a follower gets: callers wait on [`PublishedMetadata::updates`].

use std::collections::VecDeque;
use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use controller_core::feed::{Feed, FeedItem, FeedLimits, Subscription};
use ids::MetadataOffset;
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::snapshot::SnapshotHeader;
use parking_lot::Mutex;
use tokio::sync::watch;

const LIMITS: FeedLimits = FeedLimits {
    tail_bytes_max: 4 * 1024 * 1024,
    read_bytes_max: 1024 * 1024,
};

/// The number of log positions whose offsets are kept for the status.
const POSITIONS_MAX: usize = 4_096;

/// The committed state of this node.
pub struct PublishedMetadata {
    /// The feed's newest image, for lock-free reads.
    image: ArcSwap<Image>,
    feed: Mutex<Feed<Bytes>>,
    updates: watch::Sender<MetadataOffset>,
    positions: Mutex<VecDeque<(u64, MetadataOffset)>>,
}

impl PublishedMetadata {
    /// Creates the state from the image of the newest snapshot, or from an empty image.
    #[must_use]
    pub fn new(image: Image) -> PublishedMetadata {
        let image = Arc::new(image);
        PublishedMetadata {
            updates: watch::Sender::new(image.next_offset),
            image: ArcSwap::new(Arc::clone(&image)),
            positions: Mutex::default(),
            feed: Mutex::new(Feed::new(image, LIMITS)),
        }
    }

    /// Returns the newest committed image.
    pub fn image(&self) -> Arc<Image> {
        self.image.load_full()
    }

    /// Returns a watch on the committed end offset.
    pub fn updates(&self) -> watch::Receiver<MetadataOffset> {
        self.updates.subscribe()
    }

    /// Publishes an applied batch and the resulting image.
    pub fn push(&self, batch: &MetadataBatch, bytes: Bytes, image: Arc<Image>) {
        assert!(
            batch.end_offset() == image.next_offset,
            "an applied batch must end at the next offset of its image"
        );
        {
            let mut feed = self.feed.lock();
            self.image.store(Arc::clone(&image));
            let size_bytes = bytes.len();
            feed.push(bytes, size_bytes, image);
        }
        self.updates.send_replace(batch.end_offset());
    }

    /// Records that log position `position` corresponds to metadata offset `end`.
    pub fn record_position(&self, position: u64, end: MetadataOffset) {
        let mut positions = self.positions.lock();
        if positions.len() >= POSITIONS_MAX {
            positions.pop_front();
        }
        positions.push_back((position, end));
    }

    /// Returns the metadata offset of a log position, if it was applied here recently.
    pub fn offset_at(&self, position: u64) -> Option<MetadataOffset> {
        let positions = self.positions.lock();
        let behind = positions.partition_point(|(marked, _)| *marked <= position);
        behind.checked_sub(1).map(|at| positions[at].1)
    }

    /// Replaces the state with the image of a snapshot.
    pub fn replace(&self, image: Arc<Image>) {
        let next_offset = image.next_offset;
        {
            let mut feed = self.feed.lock();
            self.image.store(Arc::clone(&image));
            feed.replace(image);
        }
        self.updates.send_replace(next_offset);
    }

    /// Creates a subscription for a follower at `position`.
    pub fn subscribe(&self, position: SnapshotHeader) -> Subscription {
        Subscription::new(&self.feed.lock(), position)
    }

    /// Returns the next item to send to a follower.
    pub fn next_item(&self, subscription: &mut Subscription) -> FeedItem<Bytes> {
        subscription.next_item(&self.feed.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_position_maps_to_a_metadata_offset() {
        let published = PublishedMetadata::new(Image::default());
        published.record_position(3, MetadataOffset(2));
        published.record_position(5, MetadataOffset(6));

        assert_eq!(published.offset_at(2), None);
        assert_eq!(published.offset_at(4), Some(MetadataOffset(2)));
        assert_eq!(published.offset_at(9), Some(MetadataOffset(6)));
    }
}
