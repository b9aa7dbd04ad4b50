//! A full disk is not a failed disk: it never takes a log directory offline or stops a broker.

use std::collections::BTreeSet;

use ids::BrokerId;

use super::Invariant;
use crate::observation::Observation;

/// Tracks the brokers with a failed disk.
#[derive(Default)]
pub struct FullDiskStaysOnline(BTreeSet<BrokerId>);

impl Invariant for FullDiskStaysOnline {
    fn name(&self) -> &'static str {
        "a full disk stays online"
    }

    fn source(&self) -> &'static str {
        "L-55"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::DiskFailed { broker } => {
                self.0.insert(*broker);
            }
            Observation::LogDirOffline { by, reason } if !self.0.contains(&by.broker) => {
                return Err(format!(
                    "{by:?} takes a log directory offline, although its disks work: {reason}"
                ));
            }
            _ => {}
        }
        Ok(())
    }
}
