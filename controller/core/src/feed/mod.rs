//! The committed metadata for those who follow it: the newest image, the last batches that led there, and what each
//! follower is given next.
//!
//! A follower is given the batches behind its position, or, where they are not held any more or it comes from another
//! lineage, the image. It is never given an older state than it has. Must not: know how a batch is carried.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use metadata::feature_update::is_downgrade;
use metadata::image::Image;
use metadata::snapshot::SnapshotHeader;

/// How much a feed holds, and hands out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedLimits {
    /// Batches are held up to this size together, so that a follower that was away for a moment needs no snapshot. The
    /// newest one is always held.
    pub tail_bytes_max: usize,
    /// What one look hands out, so that a follower far behind does not hold everything at once; at least one batch.
    pub read_bytes_max: usize,
}

/// What follows a position.
#[derive(Clone, Debug)]
pub enum FeedRead<B> {
    /// Nothing: it is the newest one, or newer than this node knows yet.
    Nothing,
    /// These batches, in order, and the position behind them.
    Batches(Vec<B>, SnapshotHeader),
    /// The whole image: the batches behind the position are not held any more.
    Snapshot(Arc<Image>),
    /// The whole image: what the follower holds was never committed here.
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
    /// Where the first kept batch begins.
    start: SnapshotHeader,
    retained: VecDeque<RetainedBatch<B>>,
    size_bytes: usize,
    limits: FeedLimits,
}

impl<B: Clone> Feed<B> {
    /// Begins with the image of the newest snapshot, or an empty one.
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

    /// The newest committed image.
    #[must_use]
    pub fn image(&self) -> &Arc<Image> {
        &self.image
    }

    /// A batch of this size was applied and led to `image`. Nothing from before a downgrade is handed on.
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
        while self.limits.tail_bytes_max < self.size_bytes
            && 1 < self.retained.len()
            && let Some(oldest) = self.retained.pop_front()
        {
            self.size_bytes -= oldest.size_bytes;
            self.start = oldest.end;
        }
    }

    /// The state was replaced by a snapshot.
    pub fn replace(&mut self, image: Arc<Image>) {
        *self = Self::new(image, self.limits);
    }

    /// What follows a position.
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
        let (mut batches, mut end, mut size_bytes) = (Vec::new(), position, 0);
        for retained in self.retained.iter().skip(from) {
            size_bytes += retained.size_bytes;
            if self.limits.read_bytes_max < size_bytes && !batches.is_empty() {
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

/// What a follower is to be sent.
#[derive(Clone, Debug)]
pub enum FeedItem<B> {
    /// Nothing for now.
    Nothing,
    /// These batches, in order.
    Batches(Vec<B>),
    /// The whole image.
    Snapshot(Arc<Image>),
    /// Nothing ever again on this stream: its lineage differs, which was found out only after this node caught up, and
    /// only the first word of a stream may say so.
    Resubscribe,
}

/// One stream that follows: where its follower stands, as far as it was given something.
#[derive(Clone, Debug)]
pub struct Subscription {
    position: SnapshotHeader,
    /// It was told that its lineage differs, and waits for the image.
    divergence_reported: bool,
}

impl Subscription {
    /// A stream of a follower that stands at `position`.
    #[must_use]
    pub fn new<B: Clone>(feed: &Feed<B>, position: SnapshotHeader) -> Self {
        let divergence_reported = matches!(feed.read_after(position), FeedRead::Diverged(_));
        Self {
            position,
            divergence_reported,
        }
    }

    /// What the first word of the stream says: whether the follower's lineage is another one.
    #[must_use]
    pub fn lineage_differs(&self) -> bool {
        self.divergence_reported
    }

    /// Where the follower stands once it has taken in everything that was given.
    #[must_use]
    pub fn position(&self) -> SnapshotHeader {
        self.position
    }

    /// What to send now; to be asked again until there is nothing.
    #[must_use]
    pub fn next_item<B: Clone>(&mut self, feed: &Feed<B>) -> FeedItem<B> {
        match feed.read_after(self.position) {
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
