//! Serves committed metadata to followers: the newest image, the most recent batches, and each follower's position.
//!
//! A follower gets the batches after its position. It gets the whole image if those are no longer retained or its
//! lineage differs. It never gets an older state than it has. This module must not know how a batch is transported.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use metadata::feature_update::is_downgrade;
use metadata::image::Image;
use metadata::snapshot::SnapshotHeader;

/// The size limits of a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedLimits {
    /// The total size of the retained batches, which spare a briefly disconnected follower a snapshot. The newest batch
    /// is always retained.
    pub tail_bytes_max: usize,
    /// The maximum size of one read, so that a lagging follower does not buffer everything at once. A read returns at
    /// least one batch.
    pub read_bytes_max: usize,
}

/// The result of reading after a position.
#[derive(Clone, Debug)]
pub enum FeedRead<B> {
    /// The position is current, or ahead of this node.
    Nothing,
    /// The next batches, in order, and the position after them.
    Batches(Vec<B>, SnapshotHeader),
    /// The whole image, because the batches after the position are no longer retained.
    Snapshot(Arc<Image>),
    /// The whole image, because the follower has state that was never committed here.
    Diverged(Arc<Image>),
}

#[derive(Debug)]
struct RetainedBatch<B> {
    end: SnapshotHeader,
    batch: B,
    size_bytes: usize,
}

/// The committed metadata of one node.
#[derive(Debug)]
pub struct Feed<B> {
    image: Arc<Image>,
    /// The start of the first retained batch.
    start: SnapshotHeader,
    retained: VecDeque<RetainedBatch<B>>,
    size_bytes: usize,
    limits: FeedLimits,
}

impl<B: Clone> Feed<B> {
    /// Creates a feed from the image of the newest snapshot, or from an empty image.
    #[must_use]
    pub fn new(image: Arc<Image>, limits: FeedLimits) -> Self {
        Self {
            start: image.snapshot_header(),
            image,
            retained: VecDeque::new(),
            size_bytes: 0,
            limits,
        }
    }

    /// Returns the newest committed image.
    #[must_use]
    pub fn image(&self) -> &Arc<Image> {
        &self.image
    }

    /// Adds an applied batch and the resulting image. A downgrade drops all retained batches.
    pub fn push(&mut self, batch: B, size_bytes: usize, image: Arc<Image>) {
        let end = image.snapshot_header();
        assert!(
            self.image.next_offset <= end.next_offset,
            "the committed offset must not decrease"
        );
        if is_downgrade(&self.image, &image) {
            return self.replace(image);
        }
        self.size_bytes += size_bytes;
        self.retained.push_back(RetainedBatch {
            end,
            batch,
            size_bytes,
        });
        self.image = image;
        while self.size_bytes > self.limits.tail_bytes_max
            && self.retained.len() > 1
            && let Some(oldest) = self.retained.pop_front()
        {
            self.size_bytes -= oldest.size_bytes;
            self.start = oldest.end;
        }
    }

    /// Resets the feed to the image of a snapshot.
    pub fn replace(&mut self, image: Arc<Image>) {
        *self = Self::new(image, self.limits);
    }

    /// Returns the metadata after a position.
    #[must_use]
    pub fn read_after(&self, position: SnapshotHeader) -> FeedRead<B> {
        if self.image.next_offset < position.next_offset {
            return FeedRead::Nothing;
        }
        if position.next_offset < self.start.next_offset {
            return FeedRead::Snapshot(Arc::clone(&self.image));
        }
        let from = if position.next_offset == self.start.next_offset {
            (position == self.start).then_some(0)
        } else {
            let found = self
                .retained
                .binary_search_by_key(&position.next_offset, |retained| retained.end.next_offset);
            found
                .ok()
                .filter(|at| self.retained[*at].end == position)
                .map(|at| at + 1)
        };
        let Some(from) = from else {
            return FeedRead::Diverged(Arc::clone(&self.image));
        };
        let mut batches = Vec::new();
        let mut end = position;
        let mut size_bytes = 0;
        for retained in self.retained.iter().skip(from) {
            size_bytes += retained.size_bytes;
            if size_bytes > self.limits.read_bytes_max && !batches.is_empty() {
                break;
            }
            batches.push(retained.batch.clone());
            end = retained.end;
        }
        if batches.is_empty() {
            FeedRead::Nothing
        } else {
            FeedRead::Batches(batches, end)
        }
    }
}

/// The next item to send to a follower.
#[derive(Clone, Debug)]
pub enum FeedItem<B> {
    /// Nothing for now.
    Nothing,
    /// These batches, in order.
    Batches(Vec<B>),
    /// The whole image.
    Snapshot(Arc<Image>),
    /// The stream must end. Its lineage differs, but this node detected that only after catching up, and only the first
    /// message of a stream can report it.
    Resubscribe,
}

/// One follower's stream, with the position up to which it has been served.
#[derive(Clone, Debug)]
pub struct Subscription {
    position: SnapshotHeader,
    /// The follower was notified that its lineage differs, and is waiting for the image.
    divergence_reported: bool,
    /// The follower needs only the newest state, not how it came about.
    starts_with_image: bool,
}

impl Subscription {
    /// Creates a subscription for a follower at `position`.
    #[must_use]
    pub fn new<B: Clone>(feed: &Feed<B>, position: SnapshotHeader) -> Self {
        let divergence_reported = matches!(feed.read_after(position), FeedRead::Diverged(_));
        Self {
            position,
            divergence_reported,
            starts_with_image: false,
        }
    }

    /// Starts a follower that has no state with the image. Replaying the retained batches would cost it time and memory
    /// for things that no longer exist.
    pub fn start_with_image(&mut self) {
        self.starts_with_image = true;
    }

    /// Returns true if the follower's lineage differs. The first message of the stream reports this.
    #[must_use]
    pub fn lineage_differs(&self) -> bool {
        self.divergence_reported
    }

    /// Returns the follower's position once it has applied everything that was sent.
    #[must_use]
    pub fn position(&self) -> SnapshotHeader {
        self.position
    }

    /// Returns the next item to send. Call it repeatedly until it returns `Nothing`.
    #[must_use]
    pub fn next_item<B: Clone>(&mut self, feed: &Feed<B>) -> FeedItem<B> {
        let read = match feed.read_after(self.position) {
            FeedRead::Batches(..) if self.starts_with_image && self.position.next_offset.0 == 0 => {
                FeedRead::Snapshot(Arc::clone(&feed.image))
            }
            read => read,
        };
        match read {
            FeedRead::Nothing => FeedItem::Nothing,
            FeedRead::Batches(batches, end) => {
                self.position = end;
                FeedItem::Batches(batches)
            }
            FeedRead::Snapshot(image) => {
                self.position = image.snapshot_header();
                FeedItem::Snapshot(image)
            }
            FeedRead::Diverged(image) if self.divergence_reported => {
                self.position = image.snapshot_header();
                self.divergence_reported = false;
                FeedItem::Snapshot(image)
            }
            FeedRead::Diverged(_) => FeedItem::Resubscribe,
        }
    }
}
