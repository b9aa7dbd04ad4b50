//! A lane owns its share of the partitions and alone changes them, one event after the other. Its thread takes them from a
//! queue; while that is empty, whoever brings something small does it himself. Reads never pass here (see [`super::hosted`]).
//!
//! What follows from an event is decided by [`broker_core::replica`]; a lane carries it out on the log and reports to
//! those who wait. It never waits for another lane, a socket or a controller.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use broker_core::lanes::ReplicaChange;
use broker_core::replica::ReplicaAssignment;
use ids::{Moment, PartitionId};
use metadata::image::Image;
use parking_lot::Mutex;
use wire::batch::Batch;

use super::closing;
use super::event::{Event, LaneHandle, Visited, Wish};
use super::follower::FetchedPart;
use super::owned::{Effort, Owned, Unopened};
use super::shared::{LogConfigs, Shared};
use super::ticket::{PartState, Ticket};
use super::told::Waits;
use crate::essential;

/// Longest pause between two looks at the time.
const TICK: Duration = Duration::from_millis(500);
/// Pause between two attempts to open logs for which there was no room, or no descriptor.
const OPEN_AGAIN: Duration = Duration::from_secs(2);
/// Events taken in before what they need synced is synced and answered together.
const BATCH_MAX: usize = 256;
/// A lane that was at work for so long in one go may have a disk that stalls.
const STALL: Duration = Duration::from_millis(20);
/// For so long only its own thread writes then.
const AFTER_STALL: Duration = Duration::from_secs(1);

/// Starts the lanes.
///
/// # Errors
/// When the system gives no thread.
pub fn start(count: usize, shared: &Arc<Shared>) -> std::io::Result<Vec<LaneHandle>> {
    shared.dirs.write_checkpoints_again();
    (0..count)
        .map(|index| {
            let (handle, events) = LaneHandle::to_a_queue();
            let lane = Arc::new(Mutex::new(Lane {
                index,
                shared: Arc::clone(shared),
                handle: handle.clone(),
                owned: HashMap::new(),
                unopened: HashMap::new(),
                open_again: Moment::START,
                waits: HashMap::new(),
                unsynced: Vec::new(),
                next_tick: Moment::START,
                calm_from: Moment::default(),
            }));
            let visited: Arc<Mutex<dyn Visited>> = lane.clone();
            handle.leads_to(Arc::downgrade(&visited));
            shared.metrics.lanes.joined();
            essential::thread(format!("lane-{index}"), "lane", move || run(&lane, &events))?;
            Ok(handle)
        })
        .collect()
}

fn run(lane: &Mutex<Lane>, events: &Receiver<Event>) {
    loop {
        let first = match events.recv_timeout(TICK) {
            Ok(event) => Some(event),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        let events = first.into_iter().chain(events.try_iter().take(BATCH_MAX));
        if lane.lock().round(events) == Life::Ends {
            return;
        }
    }
}

struct Lane {
    index: usize,
    shared: Arc<Shared>,
    handle: LaneHandle,
    owned: HashMap<PartitionId, Owned>,
    /// Partitions whose log waits for what had run out, such as room on the disk.
    unopened: HashMap<PartitionId, (ReplicaAssignment, Arc<Image>)>,
    /// When opening them is tried again.
    open_again: Moment,
    waits: Waits,
    /// Partitions with appends that are answered after a sync.
    unsynced: Vec<PartitionId>,
    /// When the partitions look at the time again.
    next_tick: Moment,
    /// From when on threads of the network may write here.
    calm_from: Moment,
}

/// Whether a lane goes on.
#[derive(PartialEq, Eq)]
enum Life {
    GoesOn,
    Ends,
}

impl Visited for Lane {
    fn take_at_once(&mut self, event: Event) -> Option<Event> {
        let began = self.shared.clock.now();
        match self.effort(&event) {
            Effort::Memory => essential::call("lane", || self.take(event)),
            Effort::OneWrite if self.calm_from <= began => {
                let (lookout, index) = (Arc::clone(&self.shared.lookout), self.index);
                lookout.watching(index, || essential::call("lane", || self.take(event)))
            }
            Effort::OneWrite | Effort::More => return Some(event),
        };
        self.worked_since(began);
        None
    }
}

impl Lane {
    /// What its own thread does each time that it is woken.
    fn round(&mut self, events: impl Iterator<Item = Event>) -> Life {
        let began = self.shared.clock.now();
        let mut taken = 0;
        for event in events {
            if self.take(event) == Life::Ends {
                return Life::Ends;
            }
            taken += 1;
        }
        self.sync_and_answer();
        self.tick();
        self.worked_since(began);
        self.handle.done(taken);
        Life::GoesOn
    }

    fn worked_since(&mut self, began: Moment) {
        let now = self.shared.clock.now();
        let worked = now.since(began);
        self.shared.metrics.lanes.worked(worked);
        if STALL <= worked {
            self.calm_from = now.after(AFTER_STALL);
        }
    }

    fn effort(&self, event: &Event) -> Effort {
        let effort = match event {
            Event::Append { partition, batch, .. } => {
                self.owned.get(partition).map(|o| o.effort_of_batch(batch))
            }
            Event::Fetched(part) => self
                .owned
                .get(&part.partition)
                .map(|o| o.effort_of_work(&part.work)),
            Event::FollowerFetched { .. } => Some(Effort::Memory),
            _ => None,
        };
        effort.unwrap_or(Effort::More)
    }

    fn take(&mut self, event: Event) -> Life {
        match event {
            Event::Append {
                partition,
                batch,
                wish,
                ticket,
            } => self.append(partition, &batch, wish, ticket),
            Event::Guard(partition, entrant, reply) => {
                self.with(partition, |o, s, _| o.guard(s, entrant, reply))
            }
            Event::Producers(partition, reply) => {
                self.with(partition, |o, _, _| drop(reply.send(o.producers())))
            }
            Event::Forget(partition, waiter) => {
                self.waits.remove(&waiter);
                self.with(partition, |owned, _, _| owned.forget(waiter));
            }
            Event::FollowerFetched {
                partition,
                follower,
                fetch,
            } => {
                self.with(partition, |owned, shared, waits| {
                    owned.follower_fetched(shared, waits, follower, fetch)
                });
            }
            Event::Fetched(part) => self.fetched(part),
            Event::IsrAnswered(partition, answer) => {
                self.with(partition, |owned, shared, waits| {
                    owned.isr_answered(shared, waits, answer)
                });
            }
            Event::Metadata { actions, image, done } => {
                let mut configs = LogConfigs::of(&image);
                for action in actions {
                    self.act(action, &mut configs);
                }
                done();
            }
            Event::DeleteRecords {
                partition,
                before,
                reply,
            } => self.with(partition, |owned, shared, waits| {
                // Whoever asked may have gone.
                let _ = reply.send(owned.delete_records(shared, waits, before));
            }),
            Event::LowWatermark(partition, reply) => self.with(partition, |owned, _, _| {
                let _ = reply.send(owned.low_watermark());
            }),
            Event::Synced(partition, done) => self.with(partition, |o, s, w| o.synced(s, w, done)),
            Event::Marks(reply) => drop(reply.send(self.of_each(Owned::marks))),
            Event::DirectoryFailed(dir) => {
                self.each(|owned, shared, waits| owned.directory_failed(dir, shared, waits));
            }
            Event::Retain => self.each(Owned::retain),
            Event::Dirt(reply) => drop(reply.send(self.of_each(Owned::dirt))),
            Event::Clean(partition, step) => self.with(partition, |o, s, w| o.clean(s, w, step)),
            Event::Move(partition, step) => self.with(partition, |o, s, w| o.moved(s, w, *step)),
            Event::Close(reply) => {
                self.sync_and_answer();
                let owned = self.owned.drain().map(|(_, owned)| owned);
                let marks = closing::close_all(owned.collect(), &self.shared);
                let _ = reply.send(marks);
                return Life::Ends;
            }
        }
        Life::GoesOn
    }

    fn of_each<T>(&mut self, ask: impl Fn(&mut Owned, &Shared) -> Option<T>) -> Vec<T> {
        let owned = self.owned.values_mut();
        owned.filter_map(|owned| ask(owned, &self.shared)).collect()
    }

    fn with(&mut self, partition: PartitionId, act: impl FnOnce(&mut Owned, &Shared, &mut Waits)) {
        if let Some(owned) = self.owned.get_mut(&partition) {
            act(owned, &self.shared, &mut self.waits);
        }
    }

    fn each(&mut self, act: impl Fn(&mut Owned, &Shared, &mut Waits)) {
        for owned in self.owned.values_mut() {
            act(owned, &self.shared, &mut self.waits);
        }
    }

    fn append(&mut self, partition: PartitionId, batch: &Batch, wish: Wish, ticket: (Arc<Ticket>, usize)) {
        let Some(owned) = self.owned.get_mut(&partition) else {
            ticket.0.report(ticket.1, PartState::Gone);
            return;
        };
        owned.append(&self.shared, &mut self.waits, batch, wish, ticket);
        if owned.awaits_sync() && !self.unsynced.contains(&partition) {
            self.unsynced.push(partition);
        }
    }

    fn fetched(&mut self, part: FetchedPart) {
        match self.owned.get_mut(&part.partition) {
            Some(owned) => owned.fetched(&self.shared, &mut self.waits, part),
            None => part.nobody_is_here(),
        }
    }

    fn act(&mut self, action: ReplicaChange, configs: &mut LogConfigs<'_>) {
        let partition = action.partition();
        match action {
            ReplicaChange::Delete(_) | ReplicaChange::Stop(_) => {
                self.unopened.remove(&partition);
                match self.owned.remove(&partition) {
                    Some(owned) => owned.delete(&self.shared, &mut self.waits),
                    None => self.shared.partitions.remove(partition),
                }
            }
            ReplicaChange::Create(assignment)
            | ReplicaChange::MakeLeader(assignment)
            | ReplicaChange::MakeFollower(assignment)
            | ReplicaChange::Update(assignment) => match self.owned.get_mut(&partition) {
                Some(owned) => owned.assigned(&self.shared, &mut self.waits, assignment, configs),
                None => self.open(assignment, configs),
            },
            ReplicaChange::Reconfigure(_) => match self.unopened.get_mut(&partition) {
                Some((_, waiting_with)) => *waiting_with = Arc::clone(configs.image),
                None => self.with(partition, |owned, shared, _| owned.configure(shared, configs)),
            },
        }
    }

    fn open(&mut self, assignment: ReplicaAssignment, configs: &mut LogConfigs<'_>) {
        let partition = assignment.partition;
        self.unopened.remove(&partition);
        match Owned::open(
            &self.shared,
            &mut self.waits,
            &self.handle,
            assignment.clone(),
            configs,
        ) {
            Ok(owned) => {
                self.owned.insert(partition, owned);
            }
            Err(Unopened::NoRoom) => {
                self.unopened
                    .insert(partition, (assignment, Arc::clone(configs.image)));
            }
            Err(Unopened::ForGood) => {}
        }
    }

    /// One sync for all that was appended meanwhile, then their answers.
    fn sync_and_answer(&mut self) {
        for partition in std::mem::take(&mut self.unsynced) {
            if let Some(owned) = self.owned.get_mut(&partition) {
                owned.sync_and_answer(&self.shared, &mut self.waits);
                // Something had run out: it is tried again.
                if owned.awaits_sync() {
                    self.unsynced.push(partition);
                }
            }
        }
    }

    fn tick(&mut self) {
        let now = self.shared.now();
        if now < self.next_tick {
            return;
        }
        self.next_tick = now.after(TICK);
        for owned in self.owned.values_mut() {
            owned.tick(&self.shared, &mut self.waits, now);
        }
        if self.open_again <= now && !self.unopened.is_empty() {
            self.open_again = now.after(OPEN_AGAIN);
            for (assignment, image) in std::mem::take(&mut self.unopened).into_values() {
                self.open(assignment, &mut LogConfigs::of(&image));
            }
        }
    }
}
