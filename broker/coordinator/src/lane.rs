//! A coordinator lane: one thread that exclusively owns a subset of the shards.
//!
//! It never waits for a disk, so a stalled disk cannot expire a member's session. Timers run only after all queued
//! events are handled, and time during which the thread was paused does not count against any session.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};
use std::time::Duration;

use broker_metrics::BrokerMetrics;
use broker_partitions::partition_handle::PartitionHandle;
use config::NodeConfig;
use coordinator_core::{
    CoordinatorContext, CoordinatorType, CoordinatorUnavailable, Effect, Reply, Request, Settings,
};
use coordinator_shard::{Now, ReplyId};
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use metadata::image::Image;
use tracing::{debug, warn};

use super::event::{CoordinatorHandle, CoordinatorServices, Event, ShardListing};
use super::load::{self, LoadOptions};
use super::runtime::CoordinatorRuntime;
use super::settings;

/// The maximum interval between timer checks.
const TICK: Duration = Duration::from_millis(500);
/// The maximum number of events handled before their writes are flushed together.
const BATCH_MAX: usize = 256;

/// A lane and its queue of events.
pub struct CoordinatorLane {
    config: Arc<NodeConfig>,
    shard_settings: Settings,
    metrics: Arc<BrokerMetrics>,
    sender: Sender<Event>,
    events: Receiver<Event>,
    runtimes: BTreeMap<PartitionId, CoordinatorRuntime>,
    next_reply: u64,
    wake_at: Moment,
}

impl CoordinatorLane {
    pub(super) fn new(
        config: &Arc<NodeConfig>,
        shard_settings: Settings,
        metrics: &Arc<BrokerMetrics>,
    ) -> Self {
        let (sender, events) = std::sync::mpsc::channel();
        Self {
            config: Arc::clone(config),
            shard_settings,
            metrics: Arc::clone(metrics),
            sender,
            events,
            runtimes: BTreeMap::new(),
            next_reply: 0,
            wake_at: metrics.clock.now().after(TICK),
        }
    }

    pub(super) fn sender(&self) -> Sender<Event> {
        self.sender.clone()
    }

    /// Drives the lane on this thread until the process exits.
    pub(super) fn run(mut self) {
        loop {
            let first = self.events.recv_timeout(self.wake_at.since(self.now())).ok();
            self.process_batch(first);
        }
    }

    /// Does the work that is ready, without waiting. Returns false if there was none.
    pub fn poll(&mut self) -> bool {
        let first = self.events.try_recv().ok();
        let has_work = first.is_some() || self.wake_at <= self.now();
        if has_work {
            self.process_batch(first);
        }
        has_work
    }

    /// Returns the time at which the lane has work even without an event.
    pub fn wake_at(&self) -> Moment {
        self.wake_at
    }

    /// Handles one batch of events, runs the timers unless more events wait, and appends the writes.
    fn process_batch(&mut self, first: Option<Event>) {
        self.compensate_pause(self.wake_at);
        let mut next = first;
        let mut count = 0;
        while let Some(event) = next.take() {
            self.handle_event(event);
            count += 1;
            if count < BATCH_MAX {
                next = self.events.try_recv().ok();
            }
        }
        if count < BATCH_MAX {
            self.tick();
        }
        self.flush();
        let now = self.now();
        let latest = now.after(TICK);
        self.wake_at = self.next_tick().map_or(latest, |due| due.clamp(now, latest));
    }

    fn now(&self) -> Moment {
        self.metrics.clock.now()
    }

    fn timestamps(&self) -> Now {
        Now {
            now: self.now(),
            wall_ms: self.metrics.clock.wall().0,
        }
    }

    /// Postpones the timers if the thread woke much later than `expected`, which means that the process or machine was
    /// paused.
    fn compensate_pause(&mut self, expected: Moment) {
        let Some(late) = coordinator_core::detect_pause(expected, self.now()) else {
            return;
        };
        let late_ms = u64::try_from(late.as_millis()).unwrap_or(u64::MAX);
        warn!(
            late_ms,
            "the group coordinator was paused; extending member sessions by the length of the pause"
        );
        self.runtimes
            .values_mut()
            .for_each(|runtime| runtime.context.postpone_timers(late));
    }

    fn next_tick(&self) -> Option<Moment> {
        self.runtimes
            .values()
            .filter_map(|runtime| runtime.context.next_tick())
            .min()
    }

    fn tick(&mut self) {
        let now = self.timestamps();
        self.runtimes.values_mut().for_each(|runtime| runtime.tick(now));
    }

    fn handle_event(&mut self, event: Event) {
        let now = self.timestamps();
        match event {
            Event::Request {
                partition: partition_id,
                request,
                reply_tx,
            } => {
                self.next_reply += 1;
                match self.runtimes.get_mut(&partition_id) {
                    Some(runtime) => runtime.handle_request(now, ReplyId(self.next_reply), request, reply_tx),
                    // The caller may be gone.
                    None => {
                        let _ = reply_tx.send(Err(CoordinatorUnavailable::NotCoordinator));
                    }
                }
            }
            Event::List(kind, request, reply_tx) => {
                let _ = reply_tx.send(self.list(now, kind, &request));
            }
            Event::ListLoaded(reply_tx) => {
                let loaded = self
                    .runtimes
                    .iter()
                    .filter(|(_, runtime)| runtime.context.is_loaded());
                drop(reply_tx.send(loaded.map(|(id, _)| *id).collect()));
            }
            Event::Elected {
                kind,
                leader_epoch,
                handle,
                image,
                services,
            } => self.on_elected(kind, leader_epoch, handle, image, services),
            Event::Resigned(partition_id) => {
                if let Some(runtime) = self.runtimes.remove(&partition_id) {
                    debug!(partition = %runtime.handle.name, epoch = runtime.context.leader_epoch().0, "{} coordinator unloaded", runtime.kind.label());
                }
            }
            Event::Report(partition_id, leader_epoch, report) => {
                if let Some(runtime) = self
                    .runtimes
                    .get_mut(&partition_id)
                    .filter(|runtime| runtime.context.leader_epoch() == leader_epoch)
                {
                    runtime.handle_report(now, report);
                }
            }
            Event::TopicsDeleted(deleted) => {
                for runtime in self.runtimes.values_mut() {
                    runtime.handle_deleted_topics(now, &deleted);
                }
            }
        }
    }

    fn list(&mut self, now: Now, kind: CoordinatorType, request: &Request) -> ShardListing<Reply> {
        let reply = |effect| match effect {
            Effect::Reply(_, reply) => Some(reply),
            _ => None,
        };
        let mut listing = ShardListing::default();
        for runtime in self.runtimes.values_mut().filter(|runtime| runtime.kind == kind) {
            // Real requests never use reply ID 0.
            match runtime.context.handle_request(ReplyId(0), request.clone(), now) {
                Ok(effects) => listing.replies.extend(effects.into_iter().filter_map(reply)),
                Err(reason) => listing.unavailable = Some(reason),
            }
        }
        listing
    }

    fn on_elected(
        &mut self,
        kind: CoordinatorType,
        leader_epoch: LeaderEpoch,
        handle: Arc<PartitionHandle>,
        image: Arc<Image>,
        services: Arc<dyn CoordinatorServices>,
    ) {
        let coordinator_handle = CoordinatorHandle {
            lane: self.sender.clone(),
            partition: handle.id,
            leader_epoch,
        };
        let options = LoadOptions {
            kind,
            settings: self.shard_settings.clone(),
            read_bytes: settings::load_buffer_size(&self.config, kind),
            skipped: services.skip_offsets().of_partition(&handle.name.to_string()),
        };
        task::detach(load::run(
            Arc::clone(&handle),
            options,
            coordinator_handle.clone(),
            Arc::clone(&services),
            Arc::clone(&self.metrics),
        ));
        // Replace the state of any earlier epoch, which lacks what other leaders wrote since.
        let runtime = CoordinatorRuntime {
            kind,
            handle,
            context: CoordinatorContext::new(leader_epoch, image),
            services,
            coordinator: coordinator_handle,
            metrics: Arc::clone(&self.metrics),
            pending_replies: BTreeMap::new(),
            pending_writes: Vec::new(),
            prune_offset: Offset::ZERO,
            write_settings: settings::write_settings(&self.config, kind),
        };
        self.runtimes.insert(runtime.handle.id, runtime);
    }

    /// Appends the pending writes, batched by partition.
    fn flush(&mut self) {
        for runtime in self
            .runtimes
            .values_mut()
            .filter(|runtime| !runtime.pending_writes.is_empty())
        {
            runtime.flush(self.metrics.clock.wall().0);
        }
    }
}
