//! Follows the balancer's moves between this broker's log directories.

use std::collections::BTreeMap;

use broker_log_maintenance::log_mover::start_move_or_report;
use broker_partitions::dirs::DirIndex;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use ids::PartitionId;
use local_log::LogDir;
use metadata::image::Image;

/// The moves that this process has taken up. Each starts only once, so that one that fails is not repeated.
#[derive(Default)]
pub(super) struct LocalMoves(BTreeMap<PartitionId, DirIndex>);

/// Returns the target of each log that the balancer moves within this broker.
pub(super) fn requested(node: &Node, image: &Image) -> BTreeMap<PartitionId, DirIndex> {
    let find = |directory| {
        (0..node.dirs.count())
            .map(DirIndex)
            .find(|dir| node.dirs.id(*dir) == directory)
    };
    let own = image
        .balancer_moves
        .iter()
        .filter(|(_, running)| running.is_local() && running.to == node.id);
    own.filter_map(|(id, running)| Some((*id, find(running.directory)?)))
        .collect()
}

impl LocalMoves {
    /// Starts the new moves, and stops the cancelled ones. Blocks on the disks.
    pub(super) fn follow(&mut self, node: &Node) {
        let requested = requested(node, &node.published.load().image);
        for (id, to) in self.0.extract_if(.., |id, to| requested.get(id) != Some(to)) {
            if node.moves.destination(id) == Some(to)
                && node.partitions.get(id).is_some_and(|handle| handle.dir() != to)
            {
                node.moves.set(id, None);
            }
        }
        for (id, to) in requested {
            if let Some(handle) = node.partitions.get(id)
                && self.0.insert(id, to).is_none()
                && node.moves.destination(id).is_none()
                && !node.dirs.is_offline(to)
                && !node.dirs.is_offline(handle.dir())
                && LogDir::fits_future_suffix(&handle.name)
            {
                start_move_or_report(node, &handle, to);
            }
        }
    }

    pub(super) fn is_abandoned(&self, node: &Node, handle: &PartitionHandle) -> bool {
        // A move changes the directory before it ends, so the directory is read last.
        self.0
            .get(&handle.id)
            .is_some_and(|to| node.moves.destination(handle.id) != Some(*to) && handle.dir() != *to)
    }
}
