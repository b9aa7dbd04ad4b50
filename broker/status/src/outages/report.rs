//! Lists what this broker leads and has been unable to serve, with the last error.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use broker_core::outage::{Activity, Failure, Outage};
use broker_remote_log::RemoteStorage;
use broker_remote_log::problems::partition_problem;
use broker_state::Node;
use coordinator_core::CoordinatorType;
use grpc::v1;
use metadata::image::Image;

use super::mutants::{self, Mutant};

const PARTITION: &str = "partition";
const COORDINATOR: &str = "coordinator";
const SHARE_PARTITION: &str = "share-partition";

/// The values of [`v1::Outage::kind`].
pub const KINDS: [&str; 3] = [PARTITION, COORDINATOR, SHARE_PARTITION];

/// Returns one outage for each partition, coordinator and share partition that has any, the longest first.
pub fn outages(node: &Node, remote: Option<&RemoteStorage>) -> Vec<v1::Outage> {
    let image = &node.published.load().image;
    let mut listed = BTreeSet::new();
    let mut outages = Vec::new();
    for outage in node.outages().lasting() {
        let Failure {
            partition, activity, ..
        } = &outage.failure;
        let is_led = image
            .partition(*partition)
            .is_some_and(|state| state.leader == Some(node.id));
        let group = match activity {
            Activity::CatchUp(_) => continue,
            Activity::Start => None,
            _ if mutants::is_selected(Mutant::FailedRequestsNotReported) => continue,
            Activity::Share(group) => Some(group.to_string()),
            _ => None,
        };
        if is_led && listed.insert((*partition, group.clone())) {
            outages.push(describe(node, remote, image, &outage, group));
        }
    }
    outages.sort_by_key(|outage| Reverse(outage.duration_ms));
    outages
}

fn describe(
    node: &Node,
    remote: Option<&RemoteStorage>,
    image: &Image,
    outage: &Outage,
    group: Option<String>,
) -> v1::Outage {
    let failure = &outage.failure;
    let topic = image.topics[&failure.partition.topic].name.clone();
    let kind = if group.is_some() {
        SHARE_PARTITION
    } else if CoordinatorType::ALL.iter().any(|kind| kind.topic() == topic) {
        COORDINATOR
    } else {
        PARTITION
    };
    let last_error = match underlying_cause(node, remote, image, failure) {
        Some(cause) => format!("{}: {cause}", failure.error),
        None => failure.error.to_string(),
    };
    v1::Outage {
        kind: kind.to_owned(),
        topic,
        partition: failure.partition.index.0,
        group,
        duration_ms: outage.duration.as_millis().try_into().unwrap_or(u64::MAX),
        last_error,
        is_unstarted: failure.activity == Activity::Start,
    }
}

/// Returns what the coordinator, the object store or the ISR add to an error, if anything.
fn underlying_cause(
    node: &Node,
    remote: Option<&RemoteStorage>,
    image: &Image,
    failure: &Failure,
) -> Option<String> {
    let id = failure.partition;
    if let Some(reason) = node.health.damaged_records.first_reason(id)
        && matches!(failure.activity, Activity::Start | Activity::Coordinate)
    {
        return Some(reason);
    }
    if node.dirs.is_any_full() && matches!(failure.activity, Activity::Start | Activity::Write) {
        return Some(
            "a disk of this broker has no free space beside its reserve, or no free inodes; check `df` and `df -i`".to_owned(),
        );
    }
    let needs_store = image.is_diskless(id.topic)
        || (image.is_tiered(id.topic) && matches!(failure.activity, Activity::Start | Activity::Read(_)));
    if needs_store {
        let store_error =
            remote.and_then(|remote| remote.client.last_error().or_else(|| remote.client.problem()));
        let own_problem = || Some(partition_problem(node, image, &*node.partitions.get(id)?)?.cause);
        return store_error
            .map(|error| format!("the object store: {error}"))
            .or_else(own_problem);
    }
    let isr: Vec<String> = image.partition(id)?.isr.iter().map(ToString::to_string).collect();
    matches!(failure.activity, Activity::Commit(_)).then(|| format!("the ISR is {}", isr.join(",")))
}
