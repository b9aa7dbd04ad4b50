//! A coordinator lane: one thread that owns its share of the shards and alone changes them.
//!
//! It never waits for a disk, so a disk that stands still ends no member's session. Timers look at the time only after
//! everything that has arrived is taken in; time in which this thread did not run is nobody's silence.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::Duration;

use broker_core::coordinator::{
    self, CoordinatorContext, CoordinatorType, CoordinatorUnavailable, Effect, Request,
};
use broker_core::shard::{Now, ReplyId};
use broker_core::{group, transaction};
use ids::{LeaderEpoch, Moment, PartitionId};
use metadata::config::NodeConfig;
use metadata::image::Image;
use tokio::runtime::Handle;
use tracing::{info, warn};
use wire::codec::Codec;

use super::event::{Event, Listing, Surroundings, WayBack};
use super::load::{self, Plan};
use super::settings;
use super::slot::Slot;
use crate::essential;
use crate::metrics::BrokerMetrics;
use crate::storage::hosted::Hosted;

/// Longest pause between two looks at the time.
const TICK: Duration = Duration::from_millis(500);
/// Events taken in before what they write is sent off together.
const BATCH_MAX: usize = 256;

/// Starts a lane.
///
/// # Errors
/// When the system gives no thread.
pub fn start(
    index: usize,
    config: &Arc<NodeConfig>,
    metrics: &Arc<BrokerMetrics>,
) -> std::io::Result<Sender<Event>> {
    let (sender, events) = std::sync::mpsc::channel();
    let lane = Lane {
        config: Arc::clone(config),
        metrics: Arc::clone(metrics),
        offsets_codec: u8::try_from(config.integer("offsets.topic.compression.codec"))
            .ok()
            .and_then(Codec::from_id)
            .unwrap_or(Codec::None),
        patience: config.millis("offsets.commit.timeout.ms"),
        myself: sender.clone(),
        slots: BTreeMap::new(),
        next_reply: 0,
    };
    let runtime = Handle::current();
    essential::thread(format!("coordinator-{index}"), "coordinator", move || {
        // What waits is left to tasks of the runtime.
        let _inside = runtime.enter();
        lane.run(&events)
    })?;
    Ok(sender)
}

struct Lane {
    config: Arc<NodeConfig>,
    metrics: Arc<BrokerMetrics>,
    offsets_codec: Codec,
    patience: Duration,
    myself: Sender<Event>,
    slots: BTreeMap<PartitionId, Slot>,
    next_reply: u64,
}

impl Lane {
    fn run(mut self, events: &Receiver<Event>) {
        loop {
            let before = self.now();
            let pause = self.next_tick().map_or(TICK, |due| due.since(before)).min(TICK);
            let mut is_drained = true;
            match events.recv_timeout(pause) {
                Ok(event) => {
                    self.excuse(before.after(pause));
                    self.take(event);
                    let mut taken = 0;
                    for event in events.try_iter().take(BATCH_MAX) {
                        self.take(event);
                        taken += 1;
                    }
                    is_drained = taken < BATCH_MAX;
                }
                Err(RecvTimeoutError::Timeout) => self.excuse(before.after(pause)),
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if is_drained {
                self.tick();
            }
            self.send_off();
        }
    }

    fn now(&self) -> Moment {
        self.metrics.clock.now()
    }

    fn stamp(&self) -> Now {
        Now {
            now: self.now(),
            wall_ms: self.metrics.clock.wall().0,
        }
    }

    /// When this thread should have gone on is long ago: the process, or the machine, stood still.
    fn excuse(&mut self, expected: Moment) {
        let Some(late) = coordinator::detect_pause(expected, self.now()) else {
            return;
        };
        let late_ms = u64::try_from(late.as_millis()).unwrap_or(u64::MAX);
        warn!(
            late_ms,
            "the group coordinator stood still; sessions are prolonged"
        );
        self.slots
            .values_mut()
            .for_each(|slot| slot.post.postpone_timers(late));
    }

    fn next_tick(&self) -> Option<Moment> {
        self.slots.values().filter_map(|slot| slot.post.next_tick()).min()
    }

    fn tick(&mut self) {
        let at = self.stamp();
        self.slots.values_mut().for_each(|slot| slot.tick(at));
    }

    fn take(&mut self, event: Event) {
        let at = self.stamp();
        match event {
            Event::Ask {
                place,
                request,
                answer,
            } => {
                self.next_reply += 1;
                match self.slots.get_mut(&place) {
                    Some(slot) => slot.ask(at, ReplyId(self.next_reply), request, answer),
                    // Whoever asked may have gone.
                    None => drop(answer.send(Err(CoordinatorUnavailable::NotCoordinator))),
                }
            }
            Event::List(kind, answer) => drop(answer.send(self.list(at, kind))),
            Event::Lead {
                kind,
                under,
                hosted,
                image,
                around,
            } => self.lead(kind, under, hosted, image, around),
            Event::Leave(place) => {
                if let Some(slot) = self.slots.remove(&place) {
                    info!(partition = %slot.hosted.name, epoch = slot.post.leader_epoch().0, "{} coordinator unloaded", slot.kind.label());
                }
            }
            Event::Report(place, under, report) => {
                if let Some(slot) = self
                    .slots
                    .get_mut(&place)
                    .filter(|slot| slot.post.leader_epoch() == under)
                {
                    slot.take(at, report);
                }
            }
            Event::TopicsDeleted(gone) => {
                for slot in self.slots.values_mut() {
                    let effects = slot.post.on_topics_deleted(&gone, at);
                    slot.carry_out(effects);
                }
            }
        }
    }

    fn list(&mut self, at: Now, kind: CoordinatorType) -> Listing {
        let request = match kind {
            CoordinatorType::Groups => Request::Group(group::Request::List),
            CoordinatorType::Transactions => Request::Transaction(transaction::Request::List),
        };
        let reply = |effect| match effect {
            Effect::Reply(_, reply) => Some(reply),
            _ => None,
        };
        let mut listing = Listing::default();
        for slot in self.slots.values_mut().filter(|slot| slot.kind == kind) {
            // Nobody else's question has this name.
            match slot.post.handle_request(ReplyId(0), request.clone(), at) {
                Ok(effects) => listing.replies.extend(effects.into_iter().filter_map(reply)),
                Err(why) => listing.unanswered = Some(why),
            }
        }
        listing
    }

    fn lead(
        &mut self,
        kind: CoordinatorType,
        under: LeaderEpoch,
        hosted: Arc<Hosted>,
        image: Arc<Image>,
        around: Arc<dyn Surroundings>,
    ) {
        let back = WayBack {
            lane: self.myself.clone(),
            place: hosted.id,
            under,
        };
        let plan = Plan {
            kind,
            settings: settings::of_shards(&self.config),
            read_bytes: settings::load_bytes(&self.config, kind),
        };
        tokio::spawn(load::run(Arc::clone(&hosted), plan, back.clone()));
        // The post of an earlier leadership knows nothing of what others wrote since.
        let slot = Slot {
            kind,
            hosted,
            post: CoordinatorContext::new(under, image),
            around,
            back,
            metrics: Arc::clone(&self.metrics),
            waiting: HashMap::new(),
            outgoing: Vec::new(),
        };
        self.slots.insert(slot.hosted.id, slot);
    }

    /// Sends off what was decided since: everything for one partition together.
    fn send_off(&mut self) {
        for slot in self.slots.values_mut().filter(|slot| !slot.outgoing.is_empty()) {
            let codec = match slot.kind {
                CoordinatorType::Groups => self.offsets_codec,
                CoordinatorType::Transactions => Codec::None,
            };
            slot.send_off(codec, self.metrics.clock.wall().0, self.patience);
        }
    }
}
