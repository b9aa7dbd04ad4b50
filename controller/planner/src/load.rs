//! The planned load of a broker and of a topic.

use ids::{BrokerId, DirectoryId};

use crate::cluster::{Availability, Disk, Partition};

/// A load that is evened out over the brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    Bytes,
    Replicas,
    Traffic,
    Leaders,
}

impl Resource {
    pub(crate) const ALL: [Self; 4] = [Self::Bytes, Self::Replicas, Self::Traffic, Self::Leaders];

    /// Returns what a replica or the leader of this partition adds to its broker.
    pub(crate) fn weight(self, partition: &Partition) -> u64 {
        match self {
            Self::Bytes => partition.size_bytes,
            Self::Traffic => partition.traffic,
            Self::Replicas | Self::Leaders => 1,
        }
    }
}

/// A topic after the moves so far.
#[derive(Debug)]
pub(crate) struct TopicLoad {
    /// `preferred.leader.rack`, numbered like [`BrokerLoad::rack`].
    pub leader_rack: Option<usize>,
    /// For a diskless topic, the brokers that may lead it.
    pub diskless_leaders: Option<Vec<BrokerId>>,
    pub brokers_without_store: Vec<BrokerId>,
    /// Indexed by [`BrokerLoad::index`]. Empty if the topic is diskless, or has one partition, whose replicas tell the same.
    pub replicas_per_broker: Vec<u32>,
}

/// A broker after the moves so far.
#[derive(Debug)]
pub(crate) struct BrokerLoad {
    pub id: BrokerId,
    /// Its position among the planner's brokers.
    pub index: usize,
    /// A number for its rack, which is faster to compare than the name.
    pub rack: Option<usize>,
    pub availability: Availability,
    pub disks: Vec<Disk>,
    /// Indexed by [`Resource`].
    pub loads: [u64; 4],
}

impl BrokerLoad {
    pub(crate) fn load(&self, resource: Resource) -> u64 {
        self.loads[resource as usize]
    }

    pub(crate) fn is_open(&self) -> bool {
        self.availability == Availability::Open
    }

    pub(crate) fn may_lead(&self) -> bool {
        matches!(self.availability, Availability::Open | Availability::Ephemeral)
    }

    /// Returns the directory with the most room, if a replica of this size leaves it within `fill_percent`.
    pub(crate) fn directory_for(&self, size_bytes: u64, fill_percent: u64) -> Option<DirectoryId> {
        if self.disks.is_empty() {
            return Some(DirectoryId::UNASSIGNED);
        }
        let room = |disk: &Disk| {
            Some((
                disk.share(fill_percent)
                    .checked_sub(disk.used_bytes + size_bytes)?,
                disk.id,
            ))
        };
        let usable = self.disks.iter().filter(|disk| !disk.is_cordoned);
        usable.filter_map(room).max().map(|(_, id)| id)
    }

    pub(crate) fn disk_mut(&mut self, id: DirectoryId) -> Option<&mut Disk> {
        self.disks.iter_mut().find(|disk| disk.id == id)
    }
}
