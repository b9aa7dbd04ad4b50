//! The turns of a broker's process: each input, and whatever is due, goes to the part that it is for.

use std::time::Duration;

use broker_core::{follow, lifecycle, witness};
use ids::PartitionId;

use super::hosted::Hosted;
use super::posts::Groups;
use super::{Broker, Later};
use crate::node::{At, Input, Output, Process};

/// More than any honest moment needs: what goes on for ever within one is a failure, and takes no memory before it is one.
const STEPS_MAX: usize = 100_000;

impl Broker {
    fn do_later(&mut self, at: At, later: Later, out: &mut Vec<Output>) {
        match later {
            Later::Lane(lane, image) => self.lane_takes_in(at, lane, image, out),
            Later::Produce(place, guard) => self.append(at, place, guard, out),
            Later::Follow(work) => self.carry_work(at, work, out),
            Later::Sync(partition, job) => self.sync(at, partition, &job, out),
            Later::OpenAgain(partition) => self.open_again(at, partition, out),
            Later::Checkpoint => {
                self.checkpoints(out);
                self.later
                    .put(at.world + self.config.checkpoint_interval, Later::Checkpoint);
            }
            Later::Clean => self.clean(at, out),
            Later::LookForPosts => self.look_for_posts(at, out),
            Later::LoadPost(partition, under) => self.load_post(at, partition, under, out),
            Later::SendWrites(partition, under) => self.send_writes(at, partition, under),
            Later::AppendWrites(partition, under, built) => {
                self.append_writes(at, (partition, under), *built, out)
            }
            Later::Mark(call, partition, marker) => self.append_marker(at, call, partition, marker, out),
            Later::Marked(post, marked) => self.marked(at, post, marked, out),
            Later::GroupPatience(waiter) => self.group_patience(at, waiter, out),
        }
    }

    fn tick(&mut self, at: At, out: &mut Vec<Output>) {
        let mut steps = 0;
        while !self.stopped
            && let Some((_, later)) = self.later.take_due(at.world)
        {
            steps += 1;
            assert!(steps < STEPS_MAX, "one moment ends");
            self.do_later(at, later, out);
        }
        let now = self.now(at);
        if self.lifecycle.next_tick().is_some_and(|due| due <= now) {
            self.live(at, lifecycle::Event::Tick, out);
        }
        if self.follower.next_tick() <= now {
            self.follow_metadata(at, follow::Event::Tick, out);
        }
        if self.witness.next_tick().is_some_and(|due| due <= now) {
            self.bear_witness(at, witness::Event::Tick, out);
        }
        let is_due = |hosted: &Hosted| hosted.replica.next_tick().is_some_and(|due| due <= now);
        let due: Vec<PartitionId> = self
            .hosted
            .iter()
            .filter(|(_, hosted)| is_due(hosted))
            .map(|(id, _)| *id)
            .collect();
        for partition in due {
            if let Some(hosted) = self.hosted.get_mut(&partition) {
                let effects = hosted.replica.tick(now);
                self.carry_out(at, partition, effects, out);
            }
        }
        if self.held.iter().any(|held| held.until <= now) {
            self.look_at_held(at, out);
        }
        self.expire(at, out);
        self.tick_groups(at, out);
    }
}

impl Process for Broker {
    fn take(&mut self, at: At, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        if self.stopped {
            return out;
        }
        self.excuse_groups(at);
        match input {
            Input::StreamOpened(key, _, _) => self.client_connected(key, &mut out),
            Input::StreamReady(key) => {
                if self.session == Some(key) {
                    self.live(at, lifecycle::Event::SessionOpened, &mut out);
                }
            }
            Input::Heard(key, word) => self.heard(at, key, word, &mut out),
            Input::StreamClosed(key, _) => self.stream_closed(at, key, &mut out),
            Input::Asked(call, ask) => self.asked(at, call, ask, &mut out),
            Input::Answered(call, told) => self.answered(at, call, told, &mut out),
            Input::Tick => self.tick(at, &mut out),
            Input::Stop => self.live(at, lifecycle::Event::ShutdownRequested, &mut out),
            Input::Quorum(_) | Input::Wish(_) => {}
        }
        if !self.stopped {
            self.tell_of_directories(at, &mut out);
        }
        if !self.stopped {
            self.pump(at, &mut out);
        }
        // A process that has ended says nothing more.
        if let Some(exit) = out.iter().position(|output| matches!(output, Output::Exit(_))) {
            out.truncate(exit + 1);
        }
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        if self.stopped {
            return None;
        }
        let moments = [
            self.lifecycle.next_tick(),
            self.witness.next_tick(),
            Some(self.follower.next_tick()),
            self.hosted
                .values()
                .filter_map(|hosted| hosted.replica.next_tick())
                .min(),
            self.next_pump(),
            self.groups.as_ref().and_then(Groups::next_tick),
            self.held.iter().map(|held| held.until).min(),
            self.pendings
                .values()
                .map(|(pending, ..)| pending.deadline())
                .min(),
        ];
        let moments = moments.into_iter().flatten().map(|moment| self.world(moment));
        let parked = self.parked.iter().map(|parked| parked.deadline).min();
        moments.chain(parked).chain(self.later.next_at()).min()
    }
}
