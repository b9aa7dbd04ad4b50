//! One round of the balancer. It takes time in proportion to the cluster, so the driver must not run it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::PartitionId;
use metadata::balancer::{BalancerMode, BalancerMove, Goal};
use metadata::feature::RequiredLevel;
use metadata::image::Partition;
use metadata::record::TopicPartition;
use planner::{Cause, Move, MoveKind, Plan, Planner};

use super::admission::{Admission, Transfer};
use super::input::{RoundInput, size_bytes};
use super::memory::{Memory, RATE_SAMPLES};
use super::obstacles::Obstacles;
use super::pauses::Pauses;
use super::status::{BalancerStatus, MoveStatus, Wait};
use super::{copies, model, running, stalls};
use crate::command::{BalancerAction, BalancerStep};
use crate::decision::catch_panic;

/// The number of planned moves that the status lists.
const LISTED_MAX: usize = 100;

/// The longest time between two rounds while something moves, so that a stall and its end are noticed soon.
const WATCH_INTERVAL: Duration = Duration::from_secs(5);

/// A round that has yet to run.
#[derive(Clone, Debug)]
pub struct Round {
    pub(crate) input: RoundInput,
    pub(crate) memory: Memory,
}

/// The result of a round, for the driver.
#[derive(Clone, Debug)]
pub struct FinishedRound {
    pub(crate) memory: Memory,
    /// By the reason that the log records with them.
    pub(crate) steps: BTreeMap<String, Vec<BalancerStep>>,
    pub(crate) status: Arc<BalancerStatus>,
    /// The message of a panic.
    pub(crate) failure: Option<String>,
}

struct RoundBuilder<'a> {
    input: &'a RoundInput,
    memory: Memory,
    admission: Admission,
    /// The stalled moves that leave their place among the concurrent moves to others.
    set_aside: BTreeSet<PartitionId>,
    obstacles: Obstacles,
    steps: BTreeMap<String, Vec<BalancerStep>>,
    status: BalancerStatus,
}

impl Round {
    /// Makes a plan. A panic only fails this round, because each controller in turn would meet it too.
    #[must_use]
    pub fn run(self) -> FinishedRound {
        let Self { input, memory } = self;
        catch_panic(|| RoundBuilder::new(&input, memory).run()).unwrap_or_else(|message| {
            let mut empty = RoundBuilder::new(&input, Memory::default());
            empty.status.waits.push(Wait::new(
                "nothing moves, because planning has failed; see the active controller's log",
            ));
            FinishedRound {
                failure: Some(message),
                ..empty.finish()
            }
        })
    }
}

impl<'a> RoundBuilder<'a> {
    fn new(input: &'a RoundInput, memory: Memory) -> Self {
        Self {
            input,
            memory,
            admission: Admission::default(),
            set_aside: BTreeSet::new(),
            obstacles: Obstacles::default(),
            steps: BTreeMap::new(),
            status: BalancerStatus::new(input.settings.mode),
        }
    }

    fn run(mut self) -> FinishedRound {
        let input = self.input;
        if !RequiredLevel::FOR_BALANCER.is_met(&input.image) {
            self.find_stalls();
            self.status.mode = BalancerMode::Off;
            let RequiredLevel { feature, level, .. } = RequiredLevel::FOR_BALANCER;
            self.status.waits.push(Wait::new(format!(
                "the balancer is off below {feature} {level}; run `millrace features upgrade`"
            )));
            return self.finish();
        }
        self.memory.observe(input);
        let obstructing = self.find_stalls();
        for (id, running) in &input.image.balancer_moves {
            self.review(*id, running, &obstructing);
        }
        if input.settings.mode != BalancerMode::Off {
            self.plan();
        }
        self.finish()
    }

    fn finish(mut self) -> FinishedRound {
        self.status
            .waits
            .extend(self.admission.waits.into_iter().map(Wait::new));
        let countdowns = self.status.waits.iter().filter_map(|wait| wait.countdown);
        let ends = countdowns.map(|(ends_at, _)| ends_at);
        self.status.expires_at = ends.chain(self.status.expires_at).min();
        self.status.unmet_goals = self.obstacles.into_unmet_goals();
        FinishedRound {
            memory: self.memory,
            steps: self.steps,
            status: Arc::new(self.status),
            failure: None,
        }
    }

    /// Reports the stalls. Returns the partitions whose stalled move takes the throttle from other moves.
    fn find_stalls(&mut self) -> BTreeSet<PartitionId> {
        let input = self.input;
        let copies = copies::list(input, |id| self.memory.rates(id).produced);
        let progress = &mut self.memory.progress;
        progress.observe(input, &copies);
        if !progress.is_idle() {
            self.status.expires_at = Some(input.now.after(WATCH_INTERVAL));
        }
        let stalled = progress.stalled_copies(input, &copies);
        self.status.stalls = stalls::describe_all(input, &stalled, progress.stalled_drains(input));
        self.memory.stalled = stalled.iter().map(|stalled| stalled.copy.id.partition).collect();
        let stuck = stalled.iter().filter(|stalled| !stalled.lacks_throttle());
        self.set_aside = stuck.map(|stalled| stalled.copy.id.partition).collect();
        stalled
            .iter()
            .filter_map(|stalled| stalled.cause.obstructing_partition())
            .collect()
    }

    /// Cancels a move in progress, or accounts for it.
    fn review(&mut self, id: PartitionId, running: &BalancerMove, obstructing: &BTreeSet<PartitionId>) {
        let input = self.input;
        let state = self.state(id);
        let mut reason = running::cancellation_reason(input, id, state, running);
        if obstructing.contains(&id) {
            reason = Some("it is stalled, and takes the throttle from other moves".to_owned());
        }
        if let Some(reason) = reason {
            if running::is_abandoned(input, id, running) || obstructing.contains(&id) {
                self.memory.cancelled_at.insert(id, input.now);
            }
            self.add_step(
                format!("the move is cancelled, because {reason}"),
                id,
                BalancerAction::Cancel,
            );
        } else if running.throttle != input.settings.throttle {
            self.add_step(
                "the throttle has changed".to_owned(),
                id,
                BalancerAction::Throttle(input.settings.throttle),
            );
        }
        let kind = if running.is_local() {
            MoveKind::Directory(running.directory)
        } else {
            MoveKind::Replica(running.directory)
        };
        let BalancerMove { goal, from, to, .. } = *running;
        let planned = Move {
            partition: 0,
            goal,
            kind,
            from,
            to,
        };
        let transfer = self.transfer(id, &planned);
        if !self.set_aside.contains(&id) {
            self.admission.add(transfer);
        }
        if state.leader.is_none() {
            self.obstacles.add(&input.image, goal, Cause::NoLeader, Some(id));
        } else if transfer.write_rate >= input.settings.throttle {
            self.obstacles
                .add(&input.image, goal, Cause::OutrunsThrottle, Some(id));
        }
        let described = self.describe(id, &planned);
        self.status.bytes_left += described.bytes_left;
        self.status.running.push(described);
    }

    fn plan(&mut self) {
        let input = self.input;
        let pauses = Pauses::find(input, &mut self.memory);
        self.status.waits = pauses.reasons;
        let Some(last_goal) = pauses.last_goal else {
            self.memory.traffic_uneven_since = None;
            return;
        };
        let (cluster, ids) = model::build(input, &self.memory, &pauses.lost);
        let mut planner = Planner::new(cluster, model::limits(input, &self.memory));
        planner.pursue_goals(last_goal);
        let mut plan = planner.finish();
        for obstacle in &plan.obstacles {
            self.obstacles.add(
                &input.image,
                obstacle.goal,
                obstacle.cause,
                obstacle.partition.map(|index| ids[index]),
            );
        }
        let repairs = plan.moves.partition_point(|planned| planned.goal == Goal::Repair);
        plan.moves[..repairs].sort_by_cached_key(|planned| self.state(ids[planned.partition]).isr.len());
        self.start_moves(&plan, &ids);
    }

    /// Starts the moves that may start now. Once one has to wait, so do those of all later goals.
    fn start_moves(&mut self, plan: &Plan, ids: &[PartitionId]) {
        let mut last_goal = self.last_confirmed_goal(&plan.moves);
        let mut begun = std::mem::take(&mut self.memory.unfinished);
        let mut waiting = BTreeSet::new();
        for planned in &plan.moves {
            let id = ids[planned.partition];
            if planned.kind != MoveKind::Leader {
                self.status.bytes_left += plan.partitions[planned.partition].size_bytes;
            }
            if planned.goal <= last_goal
                && let Some(action) = self.admit(id, planned)
            {
                begun.insert(planned.goal);
                self.add_step(planned.goal.reason(planned.from, planned.to), id, action);
                self.status.running.push(self.describe(id, planned));
                continue;
            }
            last_goal = last_goal.min(planned.goal);
            waiting.insert(planned.goal);
            self.status.planned_moves += 1;
            if self.status.next.len() < LISTED_MAX {
                self.status.next.push(self.describe(id, planned));
            }
        }
        if !waiting.contains(&Goal::Traffic) {
            self.memory.traffic_uneven_since = None;
        }
        self.memory.unfinished = &begun & &waiting;
    }

    /// Traffic must stay uneven until every sample is new. Brokers report at different times, so any change of the load
    /// looks uneven at first. After a failover, storage moves wait for the samples too, or they would undo even traffic.
    fn last_confirmed_goal(&mut self, moves: &[Move]) -> Goal {
        let RoundInput { now, settings, .. } = *self.input;
        let is_planned = |goal| moves.iter().any(|planned| planned.goal == goal);
        let (since, text) = if is_planned(Goal::Traffic) {
            let since = *self.memory.traffic_uneven_since.get_or_insert(now);
            (since, "leaders move if the traffic is still uneven in about")
        } else if is_planned(Goal::Storage) {
            let since = self.memory.first_round_at.unwrap_or(now);
            (since, "storage moves wait until the traffic is known, in about")
        } else {
            return Goal::Storage;
        };
        let ends_at = since.after((RATE_SAMPLES + 1) * settings.interval);
        if ends_at <= now || !settings.mode.acts_on(Goal::Traffic) {
            return Goal::Storage;
        }
        self.status.waits.push(Wait {
            text: text.to_owned(),
            countdown: Some((ends_at, "")),
        });
        Goal::LeaderRack
    }

    fn admit(&mut self, id: PartitionId, planned: &Move) -> Option<BalancerAction> {
        let settings = &self.input.settings;
        let Move { goal, from, to, .. } = *planned;
        if !settings.mode.acts_on(goal) {
            return None;
        }
        let (MoveKind::Replica(directory) | MoveKind::Directory(directory)) = planned.kind else {
            return self
                .admission
                .admit_election()
                .then_some(BalancerAction::Elect(to));
        };
        let start = BalancerAction::Start(BalancerMove {
            goal,
            from,
            to,
            directory,
            throttle: settings.throttle,
        });
        self.admission
            .admit_transfer(settings, self.transfer(id, planned))
            .then_some(start)
    }

    fn add_step(&mut self, reason: String, partition: PartitionId, action: BalancerAction) {
        let epoch = self.state(partition).epoch;
        self.steps.entry(reason).or_default().push(BalancerStep {
            partition,
            epoch,
            action,
        });
    }

    fn transfer(&self, id: PartitionId, planned: &Move) -> Transfer {
        Transfer {
            goal: planned.goal,
            leader: self.state(id).leader,
            to: planned.to,
            write_rate: self.memory.rates(id).produced,
        }
    }

    fn describe(&self, id: PartitionId, planned: &Move) -> MoveStatus {
        let size_bytes = size_bytes(
            self.state(id)
                .replicas
                .iter()
                .filter_map(|broker| self.input.log(*broker, id)),
        );
        let copied_bytes = self.input.log(planned.to, id).map_or(0, |log| log.size_bytes);
        let (kind, bytes_left) = match planned.kind {
            MoveKind::Replica(_) => ("replica", size_bytes.saturating_sub(copied_bytes)),
            MoveKind::Directory(_) => ("directory", size_bytes),
            MoveKind::Leader => ("leader", 0),
        };
        let partition = TopicPartition {
            topic: self.input.image.topics[&id.topic].name.clone(),
            partition: id.index,
        };
        MoveStatus {
            partition,
            kind,
            from: planned.from,
            to: planned.to,
            goal: planned.goal,
            bytes_left,
        }
    }

    fn state(&self, id: PartitionId) -> &'a Partition {
        self.input
            .image
            .partition(id)
            .expect("a move's partition must exist, because it is from the same image")
    }
}
