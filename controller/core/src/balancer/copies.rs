//! Lists the copies of logs that the moves in progress wait for, including the moves of operators.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::{Image, Partition};
use metadata::min_isr;
use metadata::reassignment_keys::{FOLLOWER, LEADER};
use metadata::record::ConfigResource;

use super::input::RoundInput;

const BALANCER_THROTTLE: &str = "balancer.throttle.bytes.per.second";
const DIRECTORY_THROTTLE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// What a move waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CopyKind {
    /// A replica joins the ISR.
    Replica,
    /// The replicas that stay write their logs to disk.
    Sync,
    /// A log is copied to another log directory of its broker.
    Directory,
}

/// Identifies a copy from one round to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CopyId {
    pub partition: PartitionId,
    pub kind: CopyKind,
    pub to: BrokerId,
}

/// A place at which throttled copies take turns. The turns are not fair: a copy may wait until the others have finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Queue {
    Send(BrokerId),
    Fetch(BrokerId),
    Directories(BrokerId),
}

/// The lowest rate that may apply to a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Throttle {
    /// `u64::MAX` if the metadata has no rate. The broker's file may still have one.
    pub rate: u64,
    pub key: &'static str,
}

/// A copy in progress.
#[derive(Debug)]
pub(super) struct LogCopy<'a> {
    pub id: CopyId,
    pub state: &'a Partition,
    pub throttle: Option<Throttle>,
    /// Empty without a throttle.
    pub queues: Vec<Queue>,
    /// The bytes per second that producers add.
    pub write_rate: u64,
    /// The same with all copies in its busiest queue.
    pub shared_write_rate: u64,
}

/// How far a copy has come, in offsets for a replica and in bytes for a directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Position {
    pub copied: u64,
    pub left: u64,
    pub size_bytes: u64,
}

impl LogCopy<'_> {
    /// Returns `None` if the broker's release or the feature level does not report it.
    pub(super) fn position(&self, input: &RoundInput) -> Option<Position> {
        let CopyId { partition, kind, to } = self.id;
        let log = input.log(to, partition);
        match kind {
            CopyKind::Sync => Some(Position::default()),
            CopyKind::Replica if !RequiredLevel::FOR_BALANCER.is_met(&input.image) => None,
            CopyKind::Replica => {
                let log_end = |broker| {
                    input
                        .log(broker, partition)
                        .map_or(0, |log| log.log_end.0.unsigned_abs())
                };
                Some(Position {
                    copied: log_end(to),
                    left: self.state.leader.map_or(0, log_end).saturating_sub(log_end(to)),
                    size_bytes: log.map_or(0, |log| log.size_bytes),
                })
            }
            CopyKind::Directory => {
                let copied = log?.moved_bytes?;
                Some(Position {
                    copied,
                    left: log?.size_bytes.saturating_sub(copied),
                    size_bytes: copied,
                })
            }
        }
    }

    /// Returns true if producers write at least as much as the throttle lets through.
    pub(super) fn is_outrun_by(&self, write_rate: u64) -> bool {
        self.write_rate > 0 && self.throttle.is_some_and(|throttle| throttle.rate <= write_rate)
    }
}

/// Returns the copies, ordered by their IDs.
pub(super) fn list(input: &RoundInput, write_rate: impl Fn(PartitionId) -> u64) -> Vec<LogCopy<'_>> {
    let mut copies = Vec::new();
    let mut queued_rates: BTreeMap<Queue, u64> = BTreeMap::new();
    for id in ids(input) {
        // A report may be older than the metadata.
        let Some(state) = input.image.partition(id.partition) else {
            continue;
        };
        let throttle = throttle(&input.image, id, state);
        let queues = match (throttle, id.kind, state.leader) {
            (Some(_), CopyKind::Replica, Some(leader)) => vec![Queue::Send(leader), Queue::Fetch(id.to)],
            (Some(_), CopyKind::Directory, _) => vec![Queue::Directories(id.to)],
            _ => Vec::new(),
        };
        let write_rate = write_rate(id.partition);
        for queue in &queues {
            *queued_rates.entry(*queue).or_default() += write_rate;
        }
        copies.push(LogCopy {
            id,
            state,
            throttle,
            queues,
            write_rate,
            shared_write_rate: write_rate,
        });
    }
    // A broker moves one log at a time between its directories, so only replicas compete with the writes to others.
    for copy in copies.iter_mut().filter(|copy| copy.id.kind == CopyKind::Replica) {
        let rates = copy.queues.iter().map(|queue| queued_rates[queue]);
        copy.shared_write_rate = rates.fold(copy.write_rate, u64::max);
    }
    copies
}

fn ids(input: &RoundInput) -> BTreeSet<CopyId> {
    let image = &input.image;
    let mut ids = BTreeSet::new();
    let mut add = |partition, kind, to| ids.insert(CopyId { partition, kind, to });
    for (id, state) in image.partitions().filter(|(_, state)| state.is_reassigning()) {
        let awaited = awaited_replicas(image, id, state);
        if awaited.is_empty() {
            add(id, CopyKind::Sync, state.replicas[0]);
        }
        for broker in awaited {
            add(id, CopyKind::Replica, broker);
        }
    }
    for (id, running) in image
        .balancer_moves
        .iter()
        .filter(|(_, running)| running.is_local())
    {
        add(*id, CopyKind::Directory, running.to);
    }
    for (broker, received) in &input.reports {
        for (id, _) in received.report.logs.iter().filter(|(_, log)| log.is_moving) {
            add(*id, CopyKind::Directory, *broker);
        }
    }
    ids
}

/// Returns the replicas that must join the ISR before a reassignment completes (R3.62).
fn awaited_replicas(image: &Image, id: PartitionId, state: &Partition) -> Vec<BrokerId> {
    let lagging = state
        .target_replicas()
        .filter(|broker| !state.isr.contains(broker));
    let (adding, staying): (Vec<BrokerId>, Vec<BrokerId>) =
        lagging.partition(|broker| state.adding_replicas.contains(broker));
    let shrinks = state.adding_replicas.len() < state.removing_replicas.len();
    let lacks_copies = || {
        state.replication_factor() - staying.len()
            < min_isr::highest_in_force(image, &image.topics[&id.topic], state)
    };
    if adding.is_empty() && (shrinks || lacks_copies()) {
        staying
    } else {
        adding
    }
}

/// An operator's throttle counts for all partitions of a topic that lists any, because its lists can be very long.
fn throttle(image: &Image, id: CopyId, state: &Partition) -> Option<Throttle> {
    let of_broker = |broker, key| {
        let layers = [ConfigResource::Broker(broker), ConfigResource::ClusterDefault];
        let rate = layers
            .iter()
            .find_map(|layer| image.config(layer, key)?.trim().parse().ok());
        Throttle {
            rate: rate.unwrap_or(u64::MAX),
            key,
        }
    };
    let mut throttles = Vec::new();
    match id.kind {
        CopyKind::Sync => return None,
        CopyKind::Directory => throttles.push(of_broker(id.to, DIRECTORY_THROTTLE)),
        CopyKind::Replica => {
            let topic = ConfigResource::Topic(image.topics[&id.partition.topic].name.clone());
            for (broker, keys) in [(state.leader?, LEADER), (id.to, FOLLOWER)] {
                if image
                    .config(&topic, keys.replicas)
                    .is_some_and(|list| !list.trim().is_empty())
                {
                    throttles.push(of_broker(broker, keys.rate));
                }
            }
        }
    }
    if let Some(running) = image
        .balancer_moves
        .get(&id.partition)
        .filter(|running| running.to == id.to)
    {
        throttles.push(Throttle {
            rate: running.throttle,
            key: BALANCER_THROTTLE,
        });
    }
    throttles.into_iter().min()
}
