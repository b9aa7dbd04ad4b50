//! Compares the forecast of `millrace cluster check` with what each failure really does.

use std::collections::BTreeSet;

use ids::{BrokerId, ControllerId, PartitionId};
use metadata::image::Image;
use metadata_history::what_if::{Failure, Forecast, NodeFacts, Voter};

use crate::message::NodeId;
use crate::plan::{Degradation, Placement};
use crate::setup;
use crate::world::experiment::Experiment;

/// What is made to fail.
#[derive(Clone, Debug)]
enum Target {
    Broker(i32),
    Disk(i32, usize),
    Rack(String),
    Controller(i32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    NeverReturns,
    PowerReturns,
}

/// The number of failures that were caused, and of those in which each effect was both predicted and observed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub failures: usize,
    pub harmless: usize,
    pub offline: usize,
    pub read_only: usize,
    pub lost: usize,
    pub lost_in_power_failure: usize,
    pub stopped_quorum: usize,
}

/// The effects of a failure, with the names of the partitions.
#[derive(Debug, Default, PartialEq, Eq)]
struct Effects {
    offline: Vec<String>,
    read_only: Vec<String>,
    lost: Vec<String>,
    stops_quorum: bool,
}

/// Causes every single failure in each placement, each in a cluster of its own.
///
/// # Panics
/// If a failure has an effect that was not predicted, or lacks one that was.
pub fn assert_forecasts(placements: impl IntoIterator<Item = Placement>) -> Tally {
    let mut tally = Tally::default();
    let mut mismatches = Vec::new();
    for placement in placements {
        let seed = placement.plan.seed;
        for (target, ending) in failures(&placement) {
            let (predicted, observed) = run(&placement, &target, ending);
            if predicted != observed {
                mismatches.push(format!(
                    "seed {seed}, {:?}, {target:?}, {ending:?}:\n  predicted {predicted:?}\n  observed  {observed:?}",
                    placement.degradation
                ));
            }
            tally.add(&observed, ending);
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
    tally
}

impl Tally {
    fn add(&mut self, effects: &Effects, ending: Ending) {
        self.failures += 1;
        self.harmless += usize::from(*effects == Effects::default());
        self.offline += usize::from(!effects.offline.is_empty());
        self.read_only += usize::from(!effects.read_only.is_empty());
        self.stopped_quorum += usize::from(effects.stops_quorum);
        match ending {
            Ending::NeverReturns => self.lost += usize::from(!effects.lost.is_empty()),
            Ending::PowerReturns => self.lost_in_power_failure += usize::from(!effects.lost.is_empty()),
        }
    }
}

/// Lists the failures from the placement, so that one which the forecast omits is caused too.
fn failures(placement: &Placement) -> Vec<(Target, Ending)> {
    let plan = &placement.plan;
    let mut failures = Vec::new();
    let both = |target: Target| {
        [
            (target.clone(), Ending::NeverReturns),
            (target, Ending::PowerReturns),
        ]
    };
    for id in (0..plan.topology.brokers).map(setup::broker_id) {
        failures.extend(both(Target::Broker(id)));
        failures.extend((0..plan.directories).map(|disk| (Target::Disk(id, disk), Ending::NeverReturns)));
    }
    let racks = BTreeSet::from_iter(
        plan.racks
            .iter()
            .chain(&placement.controller_racks)
            .map(|(_, rack)| rack),
    );
    failures.extend(
        racks
            .into_iter()
            .flat_map(|rack| both(Target::Rack(rack.clone()))),
    );
    let controllers = (0..plan.topology.controllers).map(setup::controller_id);
    failures.extend(controllers.map(|id| (Target::Controller(id), Ending::PowerReturns)));
    failures
}

/// Returns the predicted and the observed effects.
fn run(placement: &Placement, target: &Target, ending: Ending) -> (Effects, Effects) {
    let mut experiment = Experiment::start(placement);
    let before = experiment.observe();
    let image = experiment.image();
    let forecast = Forecast::new(&image, &node_facts(placement));
    let unwritable = image
        .partitions()
        .map(|(id, _)| id)
        .filter(|id| !before.writable.contains(id));
    assert_eq!(
        names(&image, forecast.unavailable.iter().copied()),
        names(&image, unwritable),
        "the unavailable partitions of seed {}:\n{}",
        placement.plan.seed,
        experiment.trace()
    );

    let failure = cause(&mut experiment, placement, target);
    let after = experiment.observe();
    // The simulated quorum cannot be recovered from a lost majority, so its members return in any case.
    experiment.restart(match ending {
        Ending::NeverReturns => |node| matches!(node, NodeId::Controller(_)),
        Ending::PowerReturns => |_| true,
    });
    let lost = experiment.lost_partitions().into_iter();
    let stopped_writes = before.writable.difference(&after.writable).copied();
    let observed = Effects {
        offline: names(&image, before.readable.difference(&after.readable).copied()),
        read_only: names(&image, stopped_writes.filter(|id| after.readable.contains(id))),
        // What had no leader before is not a cost of this failure.
        lost: names(&image, lost.filter(|id| before.readable.contains(id))),
        stops_quorum: before.has_quorum && !after.has_quorum,
    };

    let cost = forecast.costs.get(&failure).cloned().unwrap_or_default();
    let lost = match ending {
        Ending::NeverReturns => cost.lost,
        Ending::PowerReturns => cost.lost_in_power_failure,
    };
    let predicted = Effects {
        offline: names(&image, cost.offline),
        read_only: names(&image, cost.read_only),
        lost: names(&image, lost),
        stops_quorum: cost.stops_quorum,
    };
    (predicted, observed)
}

/// Causes the failure, and returns its name in the forecast.
fn cause(experiment: &mut Experiment, placement: &Placement, target: &Target) -> Failure {
    match target {
        Target::Broker(id) => {
            experiment.stop(&[NodeId::Broker(*id)]);
            Failure::Broker(BrokerId(*id))
        }
        Target::Disk(id, disk) => {
            let failure = Failure::Disk(BrokerId(*id), experiment.directory_id(*id, *disk));
            experiment.break_disk(*id, *disk);
            failure
        }
        Target::Rack(rack) => {
            let in_rack = |racks: &[(i32, String)], node: fn(i32) -> NodeId| {
                Vec::from_iter(
                    racks
                        .iter()
                        .filter(|(_, own)| own == rack)
                        .map(|(id, _)| node(*id)),
                )
            };
            experiment.stop(&in_rack(&placement.plan.racks, NodeId::Broker));
            experiment.stop(&in_rack(&placement.controller_racks, NodeId::Controller));
            Failure::Rack(rack.clone())
        }
        Target::Controller(id) => {
            experiment.stop(&[NodeId::Controller(*id)]);
            Failure::Controller(ControllerId(*id))
        }
    }
}

/// Returns what the nodes would report.
fn node_facts(placement: &Placement) -> NodeFacts {
    let plan = &placement.plan;
    let voter = |id: i32| {
        let rack = placement.controller_racks.iter().find(|(other, _)| *other == id);
        let voter = Voter {
            is_available: (placement.degradation, placement.degraded) != (Degradation::ControllerDown, id),
            rack: rack.map(|(_, rack)| rack.clone()),
        };
        (ControllerId(id), voter)
    };
    let brokers = (0..plan.topology.brokers).map(setup::broker_id).map(BrokerId);
    NodeFacts {
        voters: (0..plan.topology.controllers)
            .map(setup::controller_id)
            .map(voter)
            .collect(),
        syncing_brokers: if plan.flush_every_batch {
            brokers.collect()
        } else {
            Default::default()
        },
        ..NodeFacts::default()
    }
}

fn names(image: &Image, partitions: impl IntoIterator<Item = PartitionId>) -> Vec<String> {
    partitions
        .into_iter()
        .map(|id| image.partition_name(id))
        .collect()
}
