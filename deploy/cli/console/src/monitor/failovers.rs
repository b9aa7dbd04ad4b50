//! Recognizes failovers and their phases: a broker's in the metadata history, and a controller's in the controllers'
//! status replies. Does no I/O.

use std::collections::{BTreeMap, VecDeque};

use cli_io::terminal::table::pluralize;
use grpc::v1::StatusReply;
use ids::BrokerId;
use metadata::image::Broker;
use metadata_history::history::{Origin, Step};

const FAILOVERS_MAX: usize = 50;

/// An active controller that has not responded for this long may have failed.
const SILENCE_MS: i64 = 600;

/// One phase of a failover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Phase {
    pub time_ms: i64,
    pub text: String,
    /// The controller's reason, which may name partitions.
    pub reason: String,
}

impl Phase {
    fn observed(time_ms: i64, text: String) -> Self {
        Self {
            time_ms,
            text,
            reason: String::new(),
        }
    }

    fn recorded(origin: &Origin, text: impl Into<String>) -> Self {
        let time_ms = origin.provenance.wall_time_ms;
        let reason = origin.provenance.reason.clone();
        Self {
            time_ms,
            text: text.into(),
            reason,
        }
    }
}

/// The loss of a broker or of the active controller, and the recovery from it.
#[derive(Clone, Debug, Default)]
pub struct Failover {
    pub title: String,
    /// Never empty.
    pub phases: Vec<Phase>,
    pub is_complete: bool,
    /// The first and the latest metadata offset of a broker's failover.
    pub offsets: Option<(i64, i64)>,
    broker: Option<BrokerId>,
    moves: LeaderMoves,
    /// The index of the phase that reports `moves`.
    moves_phase: Option<usize>,
}

/// What became of the partitions that a broker led.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct LeaderMoves {
    elected: usize,
    leaderless: usize,
}

#[derive(Clone, Copy, Debug)]
struct ActiveController {
    id: i32,
    term: u64,
    seen_ms: i64,
    /// When another controller first reported that it had no leader.
    doubted: Option<(i32, i64)>,
}

/// The latest failovers, oldest first.
#[derive(Debug, Default)]
pub struct Failovers {
    pub all: VecDeque<Failover>,
    /// Moves of the current decision that belong to no failover yet. A large decision moves the leaders in earlier
    /// batches than the one that fences the broker, and all of its batches have the same time.
    early_moves: (i64, BTreeMap<BrokerId, LeaderMoves>),
    active: Option<ActiveController>,
}

impl Failovers {
    /// Records the phases in the next step of the metadata history.
    pub fn record_step(&mut self, step: &Step) {
        let Some(origin) = &step.origin else { return };
        if self.early_moves.0 != origin.provenance.wall_time_ms {
            self.early_moves = (origin.provenance.wall_time_ms, BTreeMap::new());
        }
        for change in step.delta.partitions.values() {
            let lost = change
                .before
                .as_ref()
                .and_then(|before| before.leader)
                .filter(|leader| Some(*leader) != change.after.leader);
            if let Some(moves) = lost.map(|broker| self.early_moves.1.entry(broker).or_default()) {
                if change.after.leader.is_some() {
                    moves.elected += 1;
                } else {
                    moves.leaderless += 1;
                }
            }
        }
        for (id, after) in &step.delta.brokers {
            if let Some(before) = step.before.brokers.get(id) {
                self.record_broker(*id, before, after.as_deref(), origin);
            }
        }
        for failover in self.all.iter_mut().filter(|failover| !failover.is_complete) {
            let moves = failover.broker.and_then(|id| self.early_moves.1.remove(&id));
            failover.advance(step, origin, moves);
        }
    }

    fn record_broker(&mut self, id: BrokerId, before: &Broker, after: Option<&Broker>, origin: &Origin) {
        let text = match after {
            None => "the broker is unregistered",
            Some(after) if after.epoch != before.epoch => "the broker registers again",
            Some(after) if after.fenced && !before.fenced => "the controller fences the broker",
            Some(after) if after.in_controlled_shutdown && !before.in_controlled_shutdown => {
                "the controlled shutdown begins"
            }
            Some(after) if before.fenced && !after.fenced => "the broker is unfenced",
            Some(_) => return,
        };
        let is_open = |failover: &Failover| failover.broker == Some(id) && !failover.is_complete;
        if !self.all.iter().any(is_open) && before.is_active() {
            let is_graceful = after.is_some_and(|broker| broker.in_controlled_shutdown && !broker.fenced);
            self.push(Failover {
                title: format!("Broker {id} {}", if is_graceful { "shut down" } else { "failed" }),
                broker: Some(id),
                offsets: Some((origin.offset.0, origin.offset.0)),
                ..Failover::default()
            });
        }
        if let Some(failover) = self.all.iter_mut().rfind(|failover| is_open(failover)) {
            failover.add(Phase::recorded(origin, text), origin);
            failover.is_complete = after.is_none();
        }
    }

    /// Records a controller's status. Returns true if the quorum may have changed.
    pub fn record_controller(&mut self, reply: &StatusReply, now_ms: i64) -> bool {
        let current = ActiveController {
            id: reply.id,
            term: reply.term,
            seen_ms: now_ms,
            doubted: None,
        };
        match &mut self.active {
            Some(known) if !reply.active => {
                let has_lost_leader = reply.leader.is_none() || known.term < reply.term;
                known.doubted = known.doubted.or(has_lost_leader.then_some((reply.id, now_ms)));
                now_ms - known.seen_ms > SILENCE_MS
            }
            Some(known) if known.term < reply.term => {
                let previous = std::mem::replace(known, current);
                self.push(Failover::of_controller(previous, current));
                true
            }
            // A deposed controller has not noticed yet.
            Some(known) if reply.term < known.term => false,
            _ => {
                self.active = reply.active.then_some(current);
                false
            }
        }
    }

    fn push(&mut self, failover: Failover) {
        if self.all.len() == FAILOVERS_MAX {
            self.all.pop_front();
        }
        self.all.push_back(failover);
    }
}

impl Failover {
    fn of_controller(old: ActiveController, new: ActiveController) -> Self {
        let last_seen = format!("controller {} is last seen active, in term {}", old.id, old.term);
        let doubted = old
            .doubted
            .map(|(id, at)| Phase::observed(at, format!("controller {id} notices the loss")));
        let elected = format!("controller {} is active, in term {}", new.id, new.term);
        let phases = [
            Some(Phase::observed(old.seen_ms, last_seen)),
            doubted,
            Some(Phase::observed(new.seen_ms, elected)),
        ];
        Self {
            title: format!("Controller {} took over from controller {}", new.id, old.id),
            phases: phases.into_iter().flatten().collect(),
            is_complete: true,
            ..Self::default()
        }
    }

    fn add(&mut self, phase: Phase, origin: &Origin) {
        self.phases.push(phase);
        self.offsets = self.offsets.map(|(first, _)| (first, origin.offset.0));
    }

    /// Adds the phases that the partitions show.
    fn advance(&mut self, step: &Step, origin: &Origin, moves: Option<LeaderMoves>) {
        let Some(id) = self.broker else { return };
        let time_ms = origin.provenance.wall_time_ms;
        if let Some(moves) = moves {
            self.moves.elected += moves.elected;
            self.moves.leaderless += moves.leaderless;
            if let Some(earlier) = self.moves_phase.take() {
                self.phases.remove(earlier);
            }
            self.moves_phase = Some(self.phases.len());
            self.add(Phase::observed(time_ms, self.moves.describe()), origin);
        }
        let lookup = step.after.lookup();
        let is_active = step
            .after
            .brokers
            .get(&id)
            .is_some_and(|broker| broker.is_active());
        if is_active && lookup.assigned_to(id).eq(lookup.with_isr_member(id)) {
            self.add(
                Phase::observed(time_ms, "the broker is back in every ISR".to_owned()),
                origin,
            );
            self.is_complete = true;
        }
    }
}

impl LeaderMoves {
    fn describe(self) -> String {
        let elected = format!(
            "new leaders are elected for {}",
            pluralize(self.elected, "partition")
        );
        let leaderless = format!(
            "no leader is left for {}",
            pluralize(self.leaderless, "partition")
        );
        match (self.elected, self.leaderless) {
            (_, 0) => elected,
            (0, _) => leaderless,
            _ => format!("{elected}, and {leaderless}"),
        }
    }
}
