//! A member of the streams group (KIP-1071). It takes its time to revoke and to warm up tasks, and sometimes leaves.

use std::time::Duration;

use groups_core::{
    Epoch, InstanceId, MemberId, Refusal, Reply, Request, StreamsHeartbeat, StreamsHeartbeatResult, TaskRole,
    Tasks, Topology,
};
use ids::BrokerId;

use super::coordinator_connection::CoordinatorConnection;
use crate::coverage::Mark;
use crate::message::{GroupRequest, ResponseBody, STREAMS_GROUP};
use crate::node::{ClientCommand, Input, Output, Process, SimTime};
use crate::observation::Observation;
use crate::streams_event::{StreamsEvent, active_tasks};

const REBALANCE_TIMEOUT_MS: i32 = 1_500;
const CHANGELOG_END: i64 = 1_000_000;

/// A stream thread, across the restarts of its process.
pub struct StreamThread {
    me: u32,
    link: CoordinatorConnection,
    topology: Topology,
    process: String,
    instance: Option<InstanceId>,
    member: MemberId,
    epoch: Epoch,
    running: Tasks,
    /// The assignment that takes effect when a revocation ends, and when that is.
    revoking: Option<(Tasks, Duration)>,
    /// The tasks that the coordinator is known to have heard of.
    reported: Option<Tasks>,
    /// When the copies of state catch up.
    caught_up_at: Duration,
    next_heartbeat: Duration,
    is_settling: bool,
}

impl StreamThread {
    /// Creates a thread of the process with this number. Threads with odd IDs are static members.
    #[must_use]
    pub fn new(me: u32, process: u32, topology: Topology, brokers: Vec<BrokerId>, seed: u64) -> Self {
        Self {
            me,
            link: CoordinatorConnection::new(me, STREAMS_GROUP, brokers, seed),
            topology,
            process: format!("process-{process}"),
            instance: (me % 2 == 1).then(|| format!("instance-{me}").into()),
            member: format!("thread-{me}").into(),
            epoch: Epoch::JOIN,
            running: Tasks::new(),
            revoking: None,
            reported: None,
            caught_up_at: Duration::ZERO,
            next_heartbeat: Duration::ZERO,
            is_settling: false,
        }
    }

    /// Returns the member epoch, the process and the tasks, unless the thread is joining or revoking.
    #[must_use]
    pub fn settled(&self) -> Option<(Epoch, &str, &Tasks)> {
        (self.epoch > Epoch::JOIN && self.revoking.is_none()).then_some((
            self.epoch,
            &self.process,
            &self.running,
        ))
    }

    fn run(&mut self, tasks: Tasks, out: &mut Vec<Output>) {
        let was_warmup =
            |(task, role)| role == &TaskRole::Active && self.running.get(task) == Some(&TaskRole::Warmup);
        out.extend(
            tasks
                .iter()
                .any(was_warmup)
                .then_some(Output::Mark(Mark::WarmupPromoted)),
        );
        self.running = tasks;
        self.revoking = None;
        let event = StreamsEvent::Running(self.member.clone(), active_tasks(&self.running));
        out.push(Output::Observe(Observation::Streams(event)));
    }

    /// Restarts with a new member ID. The coordinator must remove the old member before it reassigns its tasks.
    fn restart(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.link.abandon_request(now, out);
        self.member = format!("thread-{}-{}", self.me, now.as_micros()).into();
        self.epoch = Epoch::JOIN;
        self.running = Tasks::new();
        self.revoking = None;
    }

    fn next_request(&mut self, now: Duration, out: &mut Vec<Output>) -> StreamsHeartbeat {
        if self.epoch > Epoch::JOIN && !self.is_settling && self.link.rng.per_mille(30) {
            self.run(Tasks::new(), out);
            self.epoch = if self.instance.is_some() {
                Epoch::STATIC_LEAVE
            } else {
                Epoch::LEAVE
            };
        }
        let is_join = self.epoch == Epoch::JOIN;
        let has_news = is_join || self.reported.as_ref() != Some(&self.running);
        let copies = self.running.iter().filter(|(_, role)| **role != TaskRole::Active);
        let offsets = |offset| Some(copies.clone().map(|(task, _)| (task.clone(), offset)).collect());
        StreamsHeartbeat {
            group: STREAMS_GROUP.into(),
            member: self.member.clone(),
            epoch: self.epoch,
            instance: self.instance.clone(),
            rebalance_timeout_ms: is_join.then_some(REBALANCE_TIMEOUT_MS),
            topology: is_join.then(|| self.topology.clone()),
            process: is_join.then(|| self.process.clone()),
            owned: has_news.then(|| self.running.clone()),
            task_offsets: offsets(if self.caught_up_at <= now {
                CHANGELOG_END
            } else {
                0
            }),
            task_end_offsets: offsets(CHANGELOG_END),
            ..StreamsHeartbeat::default()
        }
    }

    fn on_heartbeat(
        &mut self,
        now: Duration,
        result: Result<Box<StreamsHeartbeatResult>, Refusal>,
        out: &mut Vec<Output>,
    ) {
        match result {
            Err(Refusal::WriteFailed(_)) => {
                self.link.forget_coordinator();
                self.link.back_off(now);
            }
            Ok(_) | Err(Refusal::UnknownMember | Refusal::FencedInstance | Refusal::NoStreamsGroup)
                if self.epoch < Epoch::JOIN =>
            {
                self.restart(now, out);
                self.next_heartbeat =
                    now + self.link.rng.duration(Duration::ZERO, Duration::from_millis(800));
            }
            Ok(result) => {
                // The running tasks do not change while a request is in flight.
                self.reported = Some(self.running.clone());
                self.epoch = result.epoch;
                self.next_heartbeat = now + result.interval;
                result
                    .tasks
                    .into_iter()
                    .for_each(|tasks| self.on_assignment(now, tasks, out));
            }
            // A request of the previous process may have overtaken this one's, and taken the instance ID. A group
            // without offsets expires once all its members have timed out.
            Err(
                Refusal::FencedMemberEpoch
                | Refusal::UnknownMember
                | Refusal::FencedInstance
                | Refusal::UnreleasedInstance
                | Refusal::NoStreamsGroup,
            ) => {
                self.run(Tasks::new(), out);
                self.epoch = Epoch::JOIN;
                self.link.back_off(now);
            }
            Err(reason) => panic!("client {}: a heartbeat fails, because {reason}", self.me),
        }
    }

    fn on_assignment(&mut self, now: Duration, tasks: Tasks, out: &mut Vec<Output>) {
        if tasks.keys().any(|task| !self.running.contains_key(task)) {
            self.caught_up_at = now + self.link.rng.duration(Duration::ZERO, Duration::from_millis(600));
        }
        if active_tasks(&self.running).is_subset(&active_tasks(&tasks)) {
            return self.run(tasks, out);
        }
        let hangs = !self.is_settling && self.link.rng.per_mille(50);
        let longest = Duration::from_millis(if hangs { 3_000 } else { 400 });
        let ends_at = self.revoking.take().map_or_else(
            || now + self.link.rng.duration(Duration::ZERO, longest),
            |(_, at)| at,
        );
        self.revoking = Some((tasks, ends_at));
    }
}

impl Process for StreamThread {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        let now = at.elapsed;
        match input {
            Input::Client(ClientCommand::Settle) => self.is_settling = true,
            Input::Client(ClientCommand::Restart) => self.restart(now, &mut out),
            input => match self.link.on_input(now, input) {
                Some(ResponseBody::Group(Ok(Reply::StreamsHeartbeat(result)))) => {
                    self.on_heartbeat(now, result, &mut out)
                }
                Some(_) => self.link.back_off(now),
                None => {}
            },
        }
        if let Some(coordinator) = self.link.poll(now, &mut out)
            && self.next_heartbeat <= now
        {
            if let Some((tasks, _)) = self.revoking.take_if(|(_, ends_at)| *ends_at <= now) {
                out.push(Output::Mark(Mark::TasksRevoked));
                self.run(tasks, &mut out);
            }
            let request = Request::StreamsHeartbeat(Box::new(self.next_request(now, &mut out)));
            // If no response comes, the next request reports the tasks again.
            self.reported = None;
            self.link
                .send(now, coordinator, GroupRequest::Member(request), &mut out);
        }
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        self.link.next_tick([self.next_heartbeat])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The members time out and the group expires, while one of them still runs.
    #[test]
    fn a_member_of_an_expired_group_joins_again() {
        let mut thread = StreamThread::new(2, 0, Topology::default(), vec![BrokerId(1)], 0);
        thread.epoch = groups_core::Generation(5);

        thread.on_heartbeat(Duration::ZERO, Err(Refusal::NoStreamsGroup), &mut Vec::new());

        assert_eq!(
            thread.next_request(Duration::ZERO, &mut Vec::new()).epoch,
            Epoch::JOIN
        );
    }
}
