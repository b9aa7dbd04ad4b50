//! The metadata loader: replays what the controllers have committed into the image that this broker uses.
//!
//! ```text
//!  Batch, Snapshot ─► image (replayed) ─► Publish ─► lanes ─► LaneApplied ─► Applied (sent in heartbeats)
//! ```
//!
//! Invariants: an image is published only between batches, only once it contains everything that was committed at
//! startup, and never with a lower offset than the previous one. An offset counts as applied only when every lane has
//! acknowledged it. This module must not decide what a change means.

mod effect;
mod event;
#[cfg(test)]
mod tests;

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, ControllerId, IncarnationId, MetadataOffset, Moment, Term};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::record::Record;
use metadata::replay::{ReplayOutcome, SkipReason};
use metadata::snapshot::SnapshotHeader;

pub use self::effect::{Effect, LoaderFault};
pub use self::event::{ChunkPosition, Event, Lineage, SnapshotChunk, StreamId};
use crate::mutants::{self, Mutant};

/// The number of idle intervals without progress after which the loader tries another controller. Each interval
/// produces at least a no-op record.
const IDLE_INTERVALS_MAX: u32 = 3;

/// The minimum time between opening streams. A stream that lasted longer is replaced immediately.
const REOPEN_BACKOFF: Duration = Duration::from_millis(100);

/// The state machine that loads metadata from the controllers.
#[derive(Clone, Debug)]
pub struct MetadataLoader {
    /// `metadata.max.idle.interval.ms`.
    idle_interval: Duration,
    /// Set if publishing must wait for this process's registration.
    incarnation: Option<(BrokerId, IncarnationId)>,
    cluster_id: Option<String>,
    /// The image with everything replayed so far.
    image: Arc<Image>,
    /// The image that the lanes use.
    published: Arc<Image>,
    /// The first committed end offset that a controller reported. Nothing is published until it is reached (R5.51).
    initial_committed_end: Option<MetadataOffset>,
    stream: StreamState,
    last_stream: StreamId,
    opened_at: Moment,
    /// The time when the loader last saw the committed metadata grow.
    progress_at: Moment,
    committed_end: MetadataOffset,
    term: Term,
    active: Option<ControllerId>,
    /// The next offset that each lane has acknowledged.
    lanes: Vec<MetadataOffset>,
    applied: MetadataOffset,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum StreamState {
    /// No stream. One is opened at `open_at`.
    None { open_at: Moment },
    /// The stream was requested, but no message has arrived.
    Opening,
    /// Receiving batches.
    Open,
    /// Receiving a snapshot, which batches then follow.
    Loading {
        header: SnapshotHeader,
        records: Vec<Record>,
    },
}

impl MetadataLoader {
    /// Creates a loader with an empty image. `cluster_id` is the ID stored on disk. Send it [`Event::Tick`] to start.
    #[must_use]
    pub fn new(
        cluster_id: Option<String>,
        lanes: NonZeroUsize,
        idle_interval: Duration,
        now: Moment,
    ) -> Self {
        Self {
            idle_interval,
            incarnation: None,
            cluster_id,
            image: Arc::default(),
            published: Arc::default(),
            initial_committed_end: None,
            stream: StreamState::None { open_at: now },
            last_stream: StreamId(0),
            opened_at: now,
            progress_at: now,
            committed_end: MetadataOffset(0),
            term: Term(0),
            active: None,
            lanes: vec![MetadataOffset(0); lanes.get()],
            applied: MetadataOffset(0),
        }
    }

    /// Delays publishing until the image contains this process's registration (R1.10). An older image may still list
    /// this broker as leader, based on an earlier process whose log had more records.
    #[must_use]
    pub fn with_incarnation(mut self, me: BrokerId, incarnation: IncarnationId) -> Self {
        self.incarnation = Some((me, incarnation));
        self
    }

    /// Returns the image that the lanes use.
    #[must_use]
    pub fn published(&self) -> &Arc<Image> {
        &self.published
    }

    /// Returns the offset below which every lane has applied the metadata.
    #[must_use]
    pub fn applied(&self) -> MetadataOffset {
        self.applied
    }

    /// Returns when the next [`Event::Tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Moment {
        match self.stream {
            StreamState::None { open_at } => open_at,
            StreamState::Opening | StreamState::Open | StreamState::Loading { .. } => self.idle_deadline(),
        }
    }

    /// Handles an event and returns the effects to execute.
    #[must_use]
    pub fn step(&mut self, event: Event, now: Moment) -> Vec<Effect> {
        let stream = match &event {
            Event::Hello { stream, .. }
            | Event::Snapshot { stream, .. }
            | Event::Batch { stream, .. }
            | Event::Progress { stream, .. }
            | Event::Closed { stream } => *stream,
            Event::LaneApplied { .. } | Event::Tick => self.last_stream,
        };
        if stream != self.last_stream {
            return Vec::new();
        }
        match event {
            Event::Hello {
                cluster_id, lineage, ..
            } => self.on_hello(cluster_id, lineage, now),
            Event::Snapshot { chunk, .. } => self.on_snapshot_chunk(chunk, now),
            Event::Batch { batch, .. } => self.on_batch(&batch, now),
            Event::Progress {
                committed_end,
                term,
                active,
                ..
            } => self.on_progress(committed_end, term, active, now),
            Event::Closed { .. } => {
                let open_at = now.max(self.opened_at.after(REOPEN_BACKOFF));
                self.stream = StreamState::None { open_at };
                self.tick(now)
            }
            Event::LaneApplied { lane, next_offset } => self.on_lane_applied(lane, next_offset),
            Event::Tick => self.tick(now),
        }
    }

    fn on_hello(&mut self, cluster_id: String, lineage: Lineage, now: Moment) -> Vec<Effect> {
        let mut effects = Vec::new();
        match &self.cluster_id {
            Some(current) if *current != cluster_id => {
                let current = current.clone();
                return vec![Effect::Stop(LoaderFault::ClusterIdMismatch {
                    expected: current,
                    given: cluster_id,
                })];
            }
            Some(_) => {}
            None => {
                self.cluster_id = Some(cluster_id.clone());
                effects.push(Effect::ClusterIdLearned(cluster_id));
            }
        }
        if self.stream == StreamState::Opening {
            self.stream = StreamState::Open;
        }
        // A controller that responds gets the full timeout to show progress.
        self.progress_at = now;
        if lineage == Lineage::Differs && !self.image.is_empty() {
            effects.push(Effect::LineageDiffers {
                current: self.image.snapshot_header(),
            });
        }
        effects
    }

    fn on_snapshot_chunk(&mut self, chunk: SnapshotChunk, now: Moment) -> Vec<Effect> {
        self.progress_at = now;
        let stream = std::mem::replace(&mut self.stream, StreamState::Open);
        let mut records = match stream {
            StreamState::Loading { header, records } if header == chunk.header => records,
            StreamState::Loading { .. }
            | StreamState::Open
            | StreamState::Opening
            | StreamState::None { .. } => Vec::new(),
        };
        records.extend(chunk.records);
        if chunk.position == ChunkPosition::Intermediate {
            self.stream = StreamState::Loading {
                header: chunk.header,
                records,
            };
            return Vec::new();
        }
        match Image::from_snapshot(chunk.header, records) {
            Ok(image) => {
                self.image = Arc::new(image);
                self.publish()
            }
            Err(fault) => vec![Effect::Stop(fault.into())],
        }
    }

    fn on_batch(&mut self, batch: &MetadataBatch, now: Moment) -> Vec<Effect> {
        if matches!(self.stream, StreamState::Loading { .. }) {
            return self.reopen(now); // The snapshot was never completed.
        }
        let mut next = Image::clone(&self.image);
        match next.apply(batch, batch.decided_in_term) {
            Ok(ReplayOutcome::Applied) => {
                let mut effects = Vec::new();
                if mutants::is_selected(Mutant::ImagePublishedMidBatch) && self.replay_half(batch) {
                    effects = self.publish();
                }
                self.image = Arc::new(next);
                self.progress_at = now;
                effects.extend(self.publish());
                effects
            }
            // A snapshot already contains this batch.
            Ok(ReplayOutcome::Skipped(SkipReason::OtherOffset { held: current, given }))
                if given < current =>
            {
                Vec::new()
            }
            Ok(ReplayOutcome::Skipped(_)) => self.reopen(now),
            Err(fault) => vec![Effect::Stop(fault.into())],
        }
    }

    /// Replays the first half of a batch. Only a mutant calls this.
    fn replay_half(&mut self, batch: &MetadataBatch) -> bool {
        let mut half = Image::clone(&self.image);
        let records = &batch.records[..batch.records.len() / 2];
        let replayed = !records.is_empty() && half.replay_all(records).is_ok();
        if replayed {
            self.image = Arc::new(half);
        }
        replayed
    }

    fn on_progress(
        &mut self,
        committed_end: MetadataOffset,
        term: Term,
        active: Option<ControllerId>,
        now: Moment,
    ) -> Vec<Effect> {
        self.initial_committed_end.get_or_insert(committed_end);
        if self.committed_end < committed_end || self.term < term {
            self.progress_at = now;
        }
        self.committed_end = self.committed_end.max(committed_end);
        self.term = self.term.max(term);
        let mut effects = Vec::new();
        if let Some(other) = active
            && self.active != active
        {
            let before = self.active.replace(other);
            effects.push(Effect::ActiveController(other));
            effects.extend(before.map(|_| Effect::ActiveControllerChanged(other)));
        }
        effects.extend(self.publish());
        effects
    }

    /// Returns true if the image contains this process's registration.
    fn has_own_registration(&self) -> bool {
        self.incarnation.is_none_or(|(me, incarnation)| {
            let registered = self.image.brokers.get(&me);
            registered.is_some_and(|broker| broker.incarnation == incarnation)
        })
    }

    /// Publishes the newest image, unless it is too early or the offset would decrease.
    fn publish(&mut self) -> Vec<Effect> {
        let caught_up = self
            .initial_committed_end
            .is_some_and(|end| end <= self.image.next_offset);
        let loading = matches!(self.stream, StreamState::Loading { .. });
        let current = self.published.snapshot_header();
        let next = self.image.snapshot_header();
        if !caught_up || loading || current == next || next.next_offset < current.next_offset {
            return Vec::new();
        }
        let is_registered =
            self.has_own_registration() || mutants::is_selected(Mutant::PublishedBeforeRegistration);
        if self.published.is_empty() && !is_registered {
            return Vec::new();
        }
        let before = std::mem::replace(&mut self.published, Arc::clone(&self.image));
        assert!(
            before.next_offset <= self.published.next_offset,
            "the published offset must not decrease"
        );
        vec![Effect::Publish {
            before,
            after: Arc::clone(&self.published),
        }]
    }

    fn on_lane_applied(&mut self, lane: usize, next_offset: MetadataOffset) -> Vec<Effect> {
        assert!(
            next_offset <= self.published.next_offset,
            "a lane must apply only published images"
        );
        assert!(
            self.lanes[lane] <= next_offset,
            "a lane must apply images in order"
        );
        self.lanes[lane] = next_offset;
        let reported = if mutants::is_selected(Mutant::AppliedReportedEarly) {
            self.lanes.iter().max()
        } else {
            self.lanes.iter().min()
        };
        let applied = *reported.expect("the broker must have at least one lane");
        if applied <= self.applied {
            return Vec::new();
        }
        self.applied = applied;
        vec![Effect::Applied(applied)]
    }

    fn tick(&mut self, now: Moment) -> Vec<Effect> {
        match self.stream {
            StreamState::None { open_at } if open_at <= now => self.open(now),
            StreamState::None { .. } => Vec::new(),
            StreamState::Opening | StreamState::Open | StreamState::Loading { .. }
                if self.idle_deadline() <= now =>
            {
                self.reopen(now)
            }
            StreamState::Opening | StreamState::Open | StreamState::Loading { .. } => Vec::new(),
        }
    }

    fn idle_deadline(&self) -> Moment {
        self.progress_at.after(self.idle_interval * IDLE_INTERVALS_MAX)
    }

    fn reopen(&mut self, now: Moment) -> Vec<Effect> {
        let mut effects = vec![Effect::Close {
            stream: self.last_stream,
        }];
        effects.extend(self.open(now));
        effects
    }

    fn open(&mut self, now: Moment) -> Vec<Effect> {
        if self.published.is_empty() && self.incarnation.is_some() {
            // The broker's lineage covers only published metadata, so no controller would notice if this was rolled back.
            self.image = Arc::default();
            self.initial_committed_end = None;
        }
        self.last_stream = StreamId(self.last_stream.0 + 1);
        self.stream = StreamState::Opening;
        self.opened_at = now;
        self.progress_at = now;
        vec![Effect::Open {
            stream: self.last_stream,
            next_offset: self.image.next_offset,
            last_term: self.image.last_term,
        }]
    }
}
