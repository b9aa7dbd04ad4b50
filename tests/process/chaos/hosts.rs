//! A cluster whose nodes have disks of their own and can be partitioned, and the injection of faults into it.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use anyhow::Result;
use harness::cluster::{Cluster, NodeId};
use harness::disk::Disk;
use harness::wait;

use super::load::three_brokers;
use super::schedule::{Fault, Kind};
use super::worker::Log;

const DISK_MIB: usize = 200;

/// Three controllers and three brokers.
pub struct Hosts {
    /// These are dropped first, because the cluster cannot remove a mount point.
    pub disks: BTreeMap<NodeId, Disk>,
    pub cluster: Cluster,
    /// The nodes that have exited without being killed.
    pub exits: Vec<String>,
    down: BTreeSet<NodeId>,
    log: Log,
}

impl Hosts {
    /// Starts the cluster.
    pub fn start() -> Result<Hosts> {
        let builder = three_brokers().controllers(3).production_timers().partitionable();
        let mut cluster = builder.prepare()?;
        cluster.expect_in_logs(" ERROR ");
        let mut disks = BTreeMap::new();
        for id in [cluster.controllers(), cluster.brokers()].concat() {
            disks.insert(id, Disk::mount_at(&cluster.data_dir(id)?, DISK_MIB)?);
        }
        cluster.start_all()?;
        Ok(Hosts {
            disks,
            log: Log::open(&cluster.dir().join("faults.log"))?,
            cluster,
            exits: Vec::new(),
            down: BTreeSet::new(),
        })
    }

    /// Starts and ends each fault at its time, and calls `before_change` before each of these steps.
    pub fn inject(&mut self, faults: &[Fault], mut before_change: impl FnMut()) -> Result<()> {
        let started = Instant::now();
        let times = faults
            .iter()
            .flat_map(|fault| [fault.during.start, fault.during.end]);
        for now in times.collect::<BTreeSet<_>>() {
            wait::sleep(now.saturating_sub(started.elapsed()));
            before_change();
            self.restart_exited()?;
            let active: Vec<&Fault> = faults
                .iter()
                .filter(|fault| fault.during.contains(&now))
                .collect();
            for fault in faults {
                if fault.during.start == now {
                    self.log.write(&format!("start {fault:?}"))?;
                    self.start_fault(fault)?;
                } else if fault.during.end == now {
                    self.log.write(&format!("end {fault:?}"))?;
                    self.heal_links(fault);
                } else {
                    continue;
                }
                fault
                    .nodes
                    .iter()
                    .try_for_each(|id| self.reconcile(*id, &active))?;
            }
            for fault in active {
                if let Kind::Partition(others) = &fault.kind {
                    fault
                        .nodes
                        .iter()
                        .for_each(|id| self.cluster.isolate(*id, others));
                }
            }
        }
        Ok(())
    }

    /// Starts the nodes that have exited by themselves, as a service manager does.
    pub fn restart_exited(&mut self) -> Result<()> {
        for id in self.disks.keys().filter(|id| !self.down.contains(id)) {
            if let Some(status) = self.cluster.restart_if_exited(*id)? {
                self.log.write(&format!("node {id} has exited"))?;
                self.exits.push(format!("node {id}: {status}"));
            }
        }
        Ok(())
    }

    fn start_fault(&mut self, fault: &Fault) -> Result<()> {
        if matches!(fault.kind, Kind::Kill | Kind::PowerCut) {
            for id in fault.nodes.iter().filter(|id| self.down.insert(**id)) {
                self.cluster.kill(*id)?;
            }
        }
        if fault.kind == Kind::PowerCut {
            fault
                .nodes
                .iter()
                .try_for_each(|id| self.disks[id].lose_power())?;
        }
        Ok(())
    }

    fn heal_links(&self, fault: &Fault) {
        if let Kind::Partition(others) = &fault.kind {
            fault.nodes.iter().for_each(|id| self.cluster.heal(*id, others));
        }
    }

    /// Brings a node's disk and process into the state that the active faults call for together.
    fn reconcile(&mut self, id: NodeId, active: &[&Fault]) -> Result<()> {
        let suffers = |kind: Kind| {
            active
                .iter()
                .any(|fault| fault.kind == kind && fault.nodes.contains(&id))
        };
        if suffers(Kind::FullDisk) {
            self.disks[&id].fill()?;
        } else {
            self.disks[&id].free_space()?;
        }
        if suffers(Kind::Kill) || suffers(Kind::PowerCut) {
            return Ok(());
        }
        if self.down.remove(&id) {
            self.cluster.start(id)?;
        }
        if suffers(Kind::Pause) {
            self.cluster.pause(id)
        } else {
            self.cluster.resume(id)
        }
    }
}

impl Drop for Hosts {
    /// Stops the nodes before their disks disappear, which they would log as failures.
    fn drop(&mut self) {
        for id in self.disks.keys() {
            // An error means that the node is down already.
            let _ = self.cluster.kill(*id);
        }
    }
}
