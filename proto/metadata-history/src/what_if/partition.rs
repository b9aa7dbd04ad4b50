//! The effect of one failure on one partition, by the controller's rules for elections (R3.10 to R3.14).

use ids::{BrokerId, DirectoryId};
use metadata::image::Partition;
use metadata::min_isr;

use super::failure::{Failure, Weakness};

/// What a partition does for its clients, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    ReadWrite,
    ReadOnly,
    Offline,
}

/// A replica, with the facts about its broker.
#[derive(Debug)]
pub(super) struct Replica<'a> {
    pub broker: BrokerId,
    pub rack: Option<&'a str>,
    pub directory: DirectoryId,
    /// False if its broker or its disk is down already. Nothing relies on the return of either.
    pub is_running: bool,
    /// True if it fsyncs each record before the acknowledgement.
    pub syncs: bool,
}

impl Replica<'_> {
    /// Returns true if the failure takes this replica.
    pub fn fails_with(&self, failure: &Failure) -> bool {
        match failure {
            Failure::Broker(broker) => *broker == self.broker,
            Failure::Disk(broker, directory) => {
                // A replica whose directory the metadata does not name may be on any disk.
                let is_unknown = [DirectoryId::UNASSIGNED, DirectoryId::MIGRATING].contains(&self.directory);
                *broker == self.broker && (is_unknown || *directory == self.directory)
            }
            Failure::Rack(rack) => self.rack == Some(rack),
            Failure::Controller(_) => false,
        }
    }
}

/// A partition that is not diskless.
#[derive(Debug)]
pub(super) struct ReplicaSet<'a> {
    pub state: &'a Partition,
    pub replicas: &'a [Replica<'a>],
    /// The configured value, which may exceed the number of replicas.
    pub min_isr: usize,
    pub allows_unclean_elections: bool,
}

/// The running replicas that a failure leaves.
#[derive(Debug, Default)]
pub(super) struct Survivors {
    has_leader: bool,
    in_isr: usize,
    in_elr: usize,
    behind: usize,
}

impl Survivors {
    /// Returns true if one of them has every committed record.
    pub fn have_all_records(&self) -> bool {
        self.in_isr + self.in_elr > 0
    }
}

impl ReplicaSet<'_> {
    /// Counts the replicas that run after a failure, or now.
    pub fn survivors(&self, failure: Option<&Failure>) -> Survivors {
        let mut survivors = Survivors::default();
        for replica in self.replicas {
            if !replica.is_running || failure.is_some_and(|failure| replica.fails_with(failure)) {
                continue;
            }
            survivors.has_leader |= self.state.leader == Some(replica.broker);
            if self.state.isr.contains(&replica.broker) {
                survivors.in_isr += 1;
            } else if self.state.elr.contains(&replica.broker) {
                survivors.in_elr += 1;
            } else {
                survivors.behind += 1;
            }
        }
        survivors
    }

    /// Returns the service once a controller has removed the failed replicas from the ISR. As for a restart, a replica
    /// outside the ISR is not expected to catch up.
    pub fn service(&self, survivors: &Survivors) -> Service {
        if !survivors.have_all_records() && !self.elects_uncleanly(survivors) {
            Service::Offline
        } else if survivors.in_isr.max(1) < min_isr::effective(self.min_isr, self.state) {
            Service::ReadOnly
        } else {
            Service::ReadWrite
        }
    }

    /// Returns the service while the leader and the ISR cannot change.
    pub fn service_without_quorum(&self, survivors: &Survivors) -> Service {
        if !survivors.has_leader {
            Service::Offline
        } else if survivors.in_isr < self.state.isr.len() {
            Service::ReadOnly
        } else {
            self.service(survivors)
        }
    }

    /// Returns true if the controller would elect a survivor that may lack records.
    pub fn elects_uncleanly(&self, survivors: &Survivors) -> bool {
        self.allows_unclean_elections && !survivors.have_all_records() && survivors.behind > 0
    }

    /// Returns true if a running replica has every acknowledged record on its disk.
    pub fn is_synced(&self) -> bool {
        let mut replicas = self.replicas.iter();
        replicas
            .any(|replica| replica.is_running && replica.syncs && self.state.is_in_isr_or_elr(replica.broker))
    }

    /// Judges the replicas that remain once a reassignment in progress has completed.
    pub fn weakness(&self, failure: &Failure) -> Weakness {
        let min_isr = self.min_isr;
        let is_intended = |replica: &&Replica<'_>| !self.state.removing_replicas.contains(&replica.broker);
        let intended = self.replicas.iter().filter(is_intended);
        let factor = intended.clone().count();
        let remaining = intended.filter(|replica| !replica.fails_with(failure)).count();
        if factor <= min_isr {
            Weakness::TooFewReplicas { min_isr }
        } else if min_isr <= remaining {
            Weakness::OutOfSync
        } else {
            Weakness::SharedRack { min_isr }
        }
    }
}
