//! The steps after which the cluster tolerates a failure.

use std::collections::BTreeSet;

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata_history::what_if::{Cost, Failure, Weakness};
use text::amounts::{format_ids, pluralize};
use text::shell::shell_operand;

use crate::rules::replication::{self, intended_replicas};
use crate::snapshot::Reports;

/// A finding can affect thousands of topics. The next check lists the next ones.
const FIXES_MAX: usize = 10;
/// The smallest quorum that can spare a voter.
const VOTERS_MIN: usize = 3;

/// Returns the fixes of a failure that is not harmless.
pub fn fixes(image: &Image, reports: &Reports, failure: &Failure, cost: &Cost) -> Vec<String> {
    let mut fixes =
        Vec::from_iter((cost.stops_quorum || cost.loses_metadata).then(|| quorum_fix(reports, failure)));
    let mut handled = BTreeSet::new();
    for (id, weakness) in &cost.weaknesses {
        // Only a move concerns a single partition.
        if !handled.insert((id.topic, *weakness)) && !matches!(weakness, Weakness::SharedRack { .. }) {
            continue;
        }
        let Some(fix) =
            partition_fix(image, reports, failure, *id, *weakness).filter(|fix| !fixes.contains(fix))
        else {
            continue;
        };
        if fixes.len() == FIXES_MAX {
            fixes.push("then run this check again for the remaining partitions".to_owned());
            break;
        }
        fixes.push(fix);
    }
    fixes
}

fn partition_fix(
    image: &Image,
    reports: &Reports,
    failure: &Failure,
    id: PartitionId,
    weakness: Weakness,
) -> Option<String> {
    let topic = image.topics.get(&id.topic)?;
    let state = topic.partitions.get(&id.index)?;
    Some(match weakness {
        Weakness::NoQuorum => quorum_fix(reports, failure),
        Weakness::NoSuccessor => {
            let place = if matches!(failure, Failure::Rack(_)) {
                " in another rack"
            } else {
                ""
            };
            format!("run a further broker{place} that can use the object store of object.store.url")
        }
        Weakness::OutOfSync => format!(
            "let all replicas of {} join the ISR; `millrace explain topic {}` shows what they wait for",
            topic.name,
            shell_operand(&topic.name)
        ),
        Weakness::TooFewReplicas { min_isr } => {
            replication::fix(&replication::of_topic(image, topic, min_isr))
        }
        Weakness::SharedRack { min_isr } => rack_fix(image, id, state, min_isr),
    })
}

fn quorum_fix(reports: &Reports, failure: &Failure) -> String {
    let voters = || reports.voters().filter(|controller| !controller.learns);
    let failed = voters().filter(|voter| voter.is_failed() || voter.quarantine.is_some());
    let failed = Vec::from_iter(failed.map(|voter| format!("controller {}", voter.name())));
    let missing = VOTERS_MIN.saturating_sub(voters().count());
    if !failed.is_empty() {
        format!(
            "bring back {}; `millrace status` has the next step",
            failed.join(" and ")
        )
    } else if missing > 0 {
        format!(
            "start {} on other machines, and run `millrace controller add ID` for each",
            pluralize(missing, "further controller")
        )
    } else if let Failure::Rack(rack) = failure {
        format!(
            "run most voters outside rack {rack}: start controllers elsewhere, and use `millrace controller add ID` and \
             `millrace controller remove ID`"
        )
    } else {
        "run `millrace status` for the state of the controllers".to_owned()
    }
}

fn rack_fix(image: &Image, id: PartitionId, state: &Partition, min_isr: usize) -> String {
    let factor = intended_replicas(state).count();
    let per_rack_max = factor - min_isr;
    let replicas = spread(image, id, state, per_rack_max);
    if replicas.len() < factor {
        return format!(
            "add brokers in further racks, so that no rack needs more than {per_rack_max} of a partition's {factor} \
             replicas; then run this check again"
        );
    }
    let ids = format_ids(&Vec::from_iter(replicas.iter().map(|broker| broker.0)));
    let name = shell_operand(&image.partition_name(id));
    format!("run `millrace partition move --to {ids} {name}`")
}

/// Returns up to the intended number of replicas with at most `per_rack_max` in a rack, and keeps as many as it can.
fn spread(image: &Image, id: PartitionId, state: &Partition, per_rack_max: usize) -> Vec<BrokerId> {
    let needs_store = image.is_tiered(id.topic);
    let usable = image.brokers.iter().filter(|(id, broker)| {
        broker.is_active()
            && !broker.is_ephemeral
            && !image.is_cordoned(**id)
            && (broker.has_object_store || !needs_store)
    });
    let mut others = Vec::from_iter(usable.map(|(id, _)| *id));
    // The partitions of a topic should not all go to the same broker.
    let shift = (id.index.0.unsigned_abs() as usize).checked_rem(others.len());
    others.rotate_left(shift.unwrap_or(0));
    let rack_of = |id: &BrokerId| image.brokers.get(id).and_then(|broker| broker.rack.as_deref());
    let registered = intended_replicas(state).filter(|id| image.brokers.contains_key(id));
    let mut chosen = Vec::new();
    for candidate in registered.chain(others) {
        let rack = rack_of(&candidate);
        let in_rack = chosen
            .iter()
            .filter(|id| rack.is_some() && rack_of(id) == rack)
            .count();
        if in_rack < per_rack_max && !chosen.contains(&candidate) {
            chosen.push(candidate);
        }
    }
    chosen.truncate(intended_replicas(state).count());
    chosen
}
