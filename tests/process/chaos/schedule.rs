//! The faults of a round, generated from a seed. They overlap, and stay within the durability promise.
#![cfg(feature = "nightly")]

use std::ops::Range;
use std::time::Duration;

use harness::cluster::proxy::CLIENTS;
use harness::cluster::{NodeId, broker, controller};
use sim::rng::Rng;

/// Every fault of a round starts within this time.
const START_MAX: Duration = Duration::from_secs(40);
/// From shorter than any timeout to longer than those of a broker's session and of a request.
const DURATIONS_MS: [u64; 5] = [200, 1_000, 3_000, 7_000, 13_000];

/// What happens to the nodes of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    Kill,
    Pause,
    FullDisk,
    /// They are killed, and lose what has not reached their disks.
    PowerCut,
    /// They lose their links to these others.
    Partition(Vec<NodeId>),
}

/// One fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub kind: Kind,
    pub nodes: Vec<NodeId>,
    /// Measured from the start of the round.
    pub during: Range<Duration>,
}

/// Generates a round for three brokers and three controllers. Every ISR must be full when it starts, because only then may
/// another broker lose power.
pub fn round(rng: &mut Rng) -> Vec<Fault> {
    let (brokers, controllers) = ([1, 2, 3].map(broker), [1, 2, 3].map(controller));
    let nodes = [brokers, controllers].concat();
    let powerless = *rng.pick(&brokers);
    let mut faults = Vec::new();
    for _ in 0..2 {
        let others = rng.pick(&[&nodes[..], &brokers, &controllers]).to_vec();
        let kinds = [
            (Kind::Kill, some(&nodes, rng)),
            (Kind::Pause, some(&nodes, rng)),
            (Kind::FullDisk, some(&nodes, rng)),
            (Kind::PowerCut, vec![powerless]),
            (Kind::PowerCut, some(&controllers, rng)),
            (Kind::Partition(others), some(&nodes, rng)),
            (Kind::Partition(vec![CLIENTS]), some(&brokers, rng)),
        ];
        for (kind, nodes) in kinds {
            let start = rng.duration(Duration::ZERO, START_MAX);
            let during = start..start + Duration::from_millis(*rng.pick(&DURATIONS_MS));
            faults.push(Fault { kind, nodes, during });
        }
    }
    faults
}

/// Returns one, two or three of the nodes.
fn some(nodes: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let mut shuffled = nodes.to_vec();
    shuffled.sort_by_cached_key(|_| rng.next_u64());
    shuffled.truncate(*rng.pick(&[1, 1, 1, 2, 2, 3]));
    shuffled
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::cluster::Role;
    use std::collections::BTreeSet;

    #[test]
    fn exactly_one_broker_loses_power_in_a_round() {
        for seed in 0..100 {
            let faults = round(&mut Rng::new(seed, "faults"));
            let cuts = faults.iter().filter(|fault| fault.kind == Kind::PowerCut);
            let nodes = cuts.flat_map(|fault| &fault.nodes);
            let brokers: BTreeSet<_> = nodes.filter(|node| node.role() == Role::Broker).collect();
            assert_eq!(brokers.len(), 1, "seed {seed}");
        }
    }
}
