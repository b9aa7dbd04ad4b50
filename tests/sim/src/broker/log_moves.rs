//! An operator's moves of logs between log directories.

use broker_partitions::dirs::DirIndex;
use broker_partitions::event::Event;
use broker_partitions::moves::{FinishMove, LogMove};
use broker_partitions::partition_handle::PartitionHandle;
use local_log::{CopyProgress, FutureLog, LogFault};
use tokio::sync::oneshot;

use super::state::Broker;
use crate::node::SimTime;

/// Small, so that a crash can come in the middle of a copy.
const CHUNK_BYTES: u32 = 700;

impl Broker {
    /// Asks the log mover to move every log to the next log directory. It starts at the next input.
    pub fn move_logs(&self) {
        for handle in self.node.partitions.all() {
            if let Some(to) = self.next_dir(&handle) {
                self.node.moves.defer(handle.id, to);
            }
        }
        self.node.moves.changed.notify_one();
    }

    /// Moves logs without a pause until a disk has made `changes` changes, which is where the process is to crash.
    pub fn move_logs_until(&mut self, at: SimTime, changes: u32) {
        let disks = self.disks.clone();
        disks.iter().for_each(|disk| disk.fail_after(changes));
        // The process is about to crash, so its output is discarded.
        self.run_at(at, |broker| {
            let handles = broker.node.partitions.all();
            drop(handles.iter().try_for_each(|handle| broker.move_now(handle)));
        });
        for disk in disks {
            disk.resume();
        }
    }

    fn next_dir(&self, handle: &PartitionHandle) -> Option<DirIndex> {
        let dirs = &self.node.dirs;
        let to = DirIndex((handle.dir().0 + 1) % dirs.count());
        (to != handle.dir() && !dirs.is_offline(to) && !dirs.is_offline(handle.dir())).then_some(to)
    }

    fn move_now(&mut self, handle: &PartitionHandle) -> Result<(), LogFault> {
        let Some(to) = self.next_dir(handle) else {
            return Ok(());
        };
        let future_dir = self.node.dirs.create_future_log(&handle.name, to)?;
        let mut copy = FutureLog::new(self.node.dirs.host(), &future_dir.path);
        while !copy.advance(&handle.log, CHUNK_BYTES)?.has_caught_up {}
        let (reply, mut result) = oneshot::channel();
        let log_move = LogMove {
            to,
            future_dir,
            progress: CopyProgress::default(),
        };
        self.lanes.handle_now(Event::Move(
            handle.id,
            Box::new(FinishMove {
                log_move,
                copy,
                reply,
            }),
        ));
        result.try_recv().map_or(Ok(()), |(_, moved)| moved.map(drop))
    }
}
