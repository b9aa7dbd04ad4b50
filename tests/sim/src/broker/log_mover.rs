//! Moves logs between log directories, one at a time and interleaved with all other work.

use std::collections::BTreeMap;
use std::time::Duration;

use controller_core::command::{AssignDirectories, Command};
use host::SimDisk;
use ids::PartitionId;
use partition_log::{FutureLog, LogFault};

use super::dirs::DirIndex;
use super::pending::{InFlight, RunningMove};
use super::{Broker, Task, mounts};
use crate::controller;
use crate::coverage::Mark;
use crate::message::NodeRequest;
use crate::node::{Output, SimTime};

/// Small, so that copying a log takes several steps.
const CHUNK_BYTES: u32 = 700;
/// Maximum duration of a step, excluding its write.
const STEP_MAX: Duration = Duration::from_millis(20);
/// The interval at which the directories of moved logs are reported until the metadata has them.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);

impl Broker {
    /// Requests a move of every log to the next log directory.
    pub fn move_logs(&mut self) {
        let count = self.dirs.ids().len();
        let moves = self
            .partitions
            .iter()
            .map(|(id, local)| (*id, (local.dir + 1) % count));
        self.moves.queued = moves.collect();
    }

    /// Moves logs until a disk has made `changes` changes, which is where the process is to crash.
    pub fn move_logs_until(&mut self, disks: &[SimDisk], changes: u32) {
        self.move_logs();
        disks.iter().for_each(|disk| disk.fail_after(changes));
        // The process is about to crash, so its output is discarded.
        while self.step_moves(&mut Vec::new()) {}
        for disk in disks {
            disk.resume();
        }
    }

    /// Runs one step of a move, or reports the moved logs if there is none, and schedules the next run.
    pub(super) fn run_log_mover(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let next = if self.step_moves(out) {
            self.next_write_at(at) + self.rng.duration(Duration::ZERO, STEP_MAX)
        } else {
            self.report_misplaced_logs(out);
            at.elapsed + REPORT_INTERVAL
        };
        self.tasks.schedule(next, Task::MoveLogs);
    }

    /// Returns false if there was nothing to do.
    fn step_moves(&mut self, out: &mut Vec<Output>) -> bool {
        let result = if let Some(running) = self.moves.running.take() {
            self.continue_move(running, out)
        } else if let Some((partition, to)) = self.moves.queued.pop_front() {
            self.start_move(partition, to)
        } else {
            return false;
        };
        if let Err(fault) = result {
            self.on_disk_fault(mounts::disk_index(fault.path()), &fault, out);
        }
        true
    }

    fn may_move(&self, partition: PartitionId, to: DirIndex) -> bool {
        let online = self.dirs.online();
        let is_possible = |from| from != to && online.contains(&from) && online.contains(&to);
        self.is_usable(partition) && is_possible(self.partitions[&partition].dir)
    }

    fn start_move(&mut self, partition: PartitionId, to: DirIndex) -> Result<(), LogFault> {
        if self.may_move(partition, to) {
            let future_dir = self
                .dirs
                .log_dir(to)
                .create_future_dir(&self.partitions[&partition].name)?;
            let copy = FutureLog::new(self.dirs.host(), &future_dir.path);
            self.moves.running = Some(RunningMove {
                partition,
                to,
                future_dir,
                copy,
            });
        }
        Ok(())
    }

    fn continue_move(&mut self, mut running: RunningMove, out: &mut Vec<Output>) -> Result<(), LogFault> {
        if !self.may_move(running.partition, running.to) {
            return self.dirs.log_dir(running.to).remove(&running.future_dir.path);
        }
        match self.copy_or_switch(&mut running) {
            Ok(true) => out.push(Output::Mark(Mark::LogMoved)),
            Ok(false) => self.moves.running = Some(running),
            // If a disk has failed, the copy may be all that is left. The next start decides.
            Err(fault) if fault.is_log_dir_failure() => return Err(fault),
            Err(_) => self.dirs.log_dir(running.to).remove(&running.future_dir.path)?,
        }
        Ok(())
    }

    /// Copies a chunk, and switches to the copy if it has caught up. Returns true if the log has moved.
    fn copy_or_switch(&mut self, running: &mut RunningMove) -> Result<bool, LogFault> {
        let local = self
            .partitions
            .get_mut(&running.partition)
            .expect("the caller has it");
        if !running
            .copy
            .advance(&local.log.view(), CHUNK_BYTES)?
            .has_caught_up
        {
            return Ok(false);
        }
        let Some(complete) = local
            .log
            .complete_copy(&mut running.copy, running.partition.topic)?
        else {
            return Ok(false);
        };
        let path = self.dirs.log_dir(running.to).partition_path(&local.name);
        let rename = || self.dirs.switch_to_future(running.to, &running.future_dir);
        local.log.switch_to_future(complete, &path, rename)?;
        local.dir = running.to;
        Ok(true)
    }

    /// Reports the logs that are not in their assigned directory to the controller (R3.81).
    fn report_misplaced_logs(&mut self, out: &mut Vec<Output>) {
        let broker = self.config.me;
        let misplaced = self.partitions.iter().filter_map(|(id, local)| {
            let assigned = self.image().partition(*id)?.directory_on(broker)?;
            Some((*id, self.dirs.id(local.dir))).filter(|(_, actual)| *actual != assigned)
        });
        let replicas: BTreeMap<_, _> = misplaced.collect();
        if let (Some(active), Some(epoch), false) = (self.active, self.lifecycle.epoch(), replicas.is_empty())
        {
            let command = Command::AssignDirectories(AssignDirectories {
                broker,
                epoch,
                replicas,
            });
            let request = NodeRequest::Command(Box::new(command), Some(Box::new(self.lineage())));
            self.send_request(
                controller::node(active),
                request,
                InFlight::AssignDirectories,
                out,
            );
        }
    }
}
