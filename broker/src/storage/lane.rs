//! A lane: one thread that owns its share of the partitions and alone changes them. Events come in through a queue,
//! reads never pass here (see [`super::hosted`]).
//!
//! What follows from an event is decided by [`broker_core::replica`]; a lane carries it out on the log and reports to
//! those who wait. It never waits for another lane, a socket or a controller.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use broker_core::lanes::Action;
use broker_core::replica::Assignment;
use broker_core::time::Moment;
use metadata::ids::PartitionId;
use metadata::image::Image;
use wire::batch::Batch;

use super::closing;
use super::event::{Event, LaneHandle, Wish};
use super::follower::FetchedPart;
use super::owned::{Owned, Unopened};
use super::shared::Shared;
use super::ticket::{PartState, Ticket};
use super::told::Waits;
use crate::essential;

/// Longest pause between two looks at the time.
const TICK: Duration = Duration::from_millis(500);
/// Pause between two attempts to open logs for which there was no room, or no descriptor.
const OPEN_AGAIN: Duration = Duration::from_secs(2);
/// Events taken in before what they need synced is synced and answered together.
const BATCH_MAX: usize = 256;

/// Starts the lanes.
///
/// # Errors
/// When the system gives no thread.
pub fn start(count: usize, shared: &Arc<Shared>) -> std::io::Result<Vec<LaneHandle>> {
    shared.dirs.write_checkpoints_again();
    (0..count)
        .map(|index| {
            let (handle, events) = LaneHandle::to_a_queue();
            let lane = Lane {
                shared: Arc::clone(shared),
                handle: handle.clone(),
                owned: HashMap::new(),
                unopened: HashMap::new(),
                open_again: Moment::START,
                waits: HashMap::new(),
                unsynced: Vec::new(),
                next_tick: Moment::START,
            };
            shared.metrics.lanes.joined();
            essential::thread(format!("lane-{index}"), "lane", move || lane.run(&events))?;
            Ok(handle)
        })
        .collect()
}

struct Lane {
    shared: Arc<Shared>,
    handle: LaneHandle,
    owned: HashMap<PartitionId, Owned>,
    /// Partitions whose log waits for what had run out, such as room on the disk.
    unopened: HashMap<PartitionId, (Assignment, Arc<Image>)>,
    /// When opening them is tried again.
    open_again: Moment,
    waits: Waits,
    /// Partitions with appends that are answered after a sync.
    unsynced: Vec<PartitionId>,
    /// When the partitions look at the time again.
    next_tick: Moment,
}

/// Whether a lane goes on.
#[derive(PartialEq, Eq)]
enum Life {
    GoesOn,
    Ends,
}

impl Lane {
    fn run(mut self, events: &Receiver<Event>) {
        loop {
            let event = events.recv_timeout(TICK);
            let woken = self.shared.clock.now();
            match event {
                Ok(event) => {
                    if self.take(event) == Life::Ends {
                        return;
                    }
                    for event in events.try_iter().take(BATCH_MAX) {
                        if self.take(event) == Life::Ends {
                            return;
                        }
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            self.sync_and_answer();
            self.tick();
            let worked = self.shared.clock.now().since(woken);
            self.shared.metrics.lanes.worked(worked);
        }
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
                for action in actions {
                    self.act(action, &image);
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

    fn act(&mut self, action: Action, image: &Arc<Image>) {
        let partition = action.partition();
        match action {
            Action::Delete(_) | Action::Stop(_) => {
                self.unopened.remove(&partition);
                match self.owned.remove(&partition) {
                    Some(owned) => owned.delete(&self.shared, &mut self.waits),
                    None => self.shared.partitions.remove(partition),
                }
            }
            Action::Create(assignment)
            | Action::Lead(assignment)
            | Action::Follow(assignment)
            | Action::Refresh(assignment) => match self.owned.get_mut(&partition) {
                Some(owned) => owned.assigned(&self.shared, &mut self.waits, assignment, image),
                None => self.open(assignment, image),
            },
            Action::Configure(_) => match self.unopened.get_mut(&partition) {
                Some((_, waiting_with)) => *waiting_with = Arc::clone(image),
                None => self.with(partition, |owned, shared, _| owned.configure(shared, image)),
            },
        }
    }

    fn open(&mut self, assignment: Assignment, image: &Arc<Image>) {
        let partition = assignment.partition;
        self.unopened.remove(&partition);
        match Owned::open(
            &self.shared,
            &mut self.waits,
            &self.handle,
            assignment.clone(),
            image,
        ) {
            Ok(owned) => {
                self.owned.insert(partition, owned);
            }
            Err(Unopened::NoRoom) => {
                self.unopened.insert(partition, (assignment, Arc::clone(image)));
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
                self.open(assignment, &image);
            }
        }
    }
}
