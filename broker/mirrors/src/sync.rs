//! Runs the rounds in which a mirror's topics and committed offsets follow the source.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_replication::leader_offsets::LATEST;
use broker_state::Node;
use futures::future::join_all;
use ids::{BrokerId, LeaderEpoch, PartitionId};
use mirror::changes::responsible_broker;
use tracing::warn;

use super::group_offsets;
use super::queries::{self, NamedPartition};
use super::state::{RunningMirror, SyncResult};
use super::topics::{self, Followed};

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(5);

/// The reason for a round.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Trigger {
    Timer,
    /// A tool needs the source's state at this moment, as for a promotion. No part is left to another broker or to a fetch.
    Request,
}

/// Runs until it is cancelled.
pub(super) async fn run(node: Arc<Node>, mirror: Arc<RunningMirror>) {
    let mut logged = None;
    loop {
        let problem = run_once(&node, &mirror, Trigger::Timer)
            .await
            .problems
            .into_iter()
            .next();
        if let Some(why) = &problem
            && problem != logged
        {
            warn!(mirror = mirror.name, why, "a mirror does not follow its source");
        }
        logged = problem;
        task::sleep(INTERVAL).await;
    }
}

/// Runs one round.
pub async fn run_once(node: &Arc<Node>, mirror: &RunningMirror, trigger: Trigger) -> SyncResult {
    let _round = mirror.round.lock().await;
    let mut followed = Followed::default();
    let is_responsible = responsible_broker(&node.published.load().image, &mirror.name) == Some(node.id);
    if is_responsible || trigger == Trigger::Request {
        match topics::follow(node, mirror).await {
            Ok(result) => followed = result,
            Err(reason) => followed.problems.push(reason),
        }
    }
    let mut result = group_offsets::follow(node, mirror)
        .await
        .unwrap_or_else(|reason| SyncResult {
            problems: vec![reason],
            ..SyncResult::default()
        });
    if trigger == Trigger::Request {
        followed.problems.extend(list_latest_offsets(mirror).await);
    }
    result.local_acls = followed.local_acls;
    result.problems.splice(..0, followed.problems);
    result.problems.dedup();
    mirror.last_sync.lock().clone_from(&result);
    result
}

/// A new leader of the source returns an outdated high watermark in a fetch, but fails ListOffsets until it is current.
async fn list_latest_offsets(mirror: &RunningMirror) -> Option<String> {
    type Listed = (
        Vec<(PartitionId, LeaderEpoch)>,
        Vec<(NamedPartition, LeaderEpoch)>,
    );
    let mut by_broker: BTreeMap<BrokerId, Listed> = BTreeMap::new();
    for (id, led) in mirror.partitions.lock().iter() {
        if let Some(leader) = led.state.source_leader() {
            let name = (led.handle.name.topic.clone(), led.handle.name.partition);
            by_broker
                .entry(leader.broker)
                .or_default()
                .extend([((*id, led.leader_epoch), (name, leader.epoch))]);
        }
    }
    let requests = by_broker
        .iter()
        .map(|(broker, (_, named))| queries::list_offsets(&mirror.source, *broker, named, LATEST));
    let results = join_all(requests).await.into_iter().flatten();
    let mut problem = None;
    for ((id, epoch), result) in by_broker.values().flat_map(|(ids, _)| ids).zip(results) {
        match result {
            Ok(latest) => mirror.update(*id, *epoch, |state| state.on_latest_offset(latest)),
            Err(reason) => problem = Some(format!("cannot list the source's end offsets: {reason}")),
        }
    }
    problem
}
