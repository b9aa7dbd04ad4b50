//! The problems of tiered storage on this broker, for `millrace status`, `millrace explain` and the alerts.

use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_core::replica::ServingState;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use grpc::v1::TieringProblem;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use remote_log::format::FormatError;
use remote_log::keys::IDENTITY;
use remote_log::{Outcome, StoreRequest};

use super::remote_storage::RemoteStorage;

const CHECK_STORE: &str = "run `millrace store check` with the broker's configuration";

const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Limits the requests that a console causes.
const READ_INTERVAL: Duration = Duration::from_secs(5);

/// Reads the store's identity if there are diskless topics. An idle broker sends no other requests, so it would otherwise
/// learn of an outage only when it fails to take over a partition.
pub async fn check_store(remote: &RemoteStorage, image: &Image) -> Option<TieringProblem> {
    let now = remote.node.now();
    let is_recent = remote
        .checked_at
        .lock()
        .is_some_and(|at| now.since(at) < READ_INTERVAL);
    if is_recent || image.diskless_topics().next().is_none() || !remote.is_verified.load(Ordering::Relaxed) {
        return None;
    }
    let request = StoreRequest::Get {
        key: IDENTITY.to_owned(),
        range: 0..1,
    };
    let reason = match task::timeout(READ_TIMEOUT, remote.client.send(&request)).await {
        Ok(Outcome::Read(Some(_))) => {
            *remote.checked_at.lock() = Some(now);
            return None;
        }
        Ok(Outcome::Read(None)) => format!("it has no object `{IDENTITY}`"),
        _ => remote
            .client
            .last_error()
            .unwrap_or_else(|| "it does not respond".to_owned()),
    };
    Some(TieringProblem {
        partition: None,
        cause: format!("cannot read the object store {}: {reason}", remote.url),
        next_step: CHECK_STORE.to_owned(),
    })
}

/// Returns the problem that affects all tiered partitions of this broker.
pub fn store_problem(node: &Node, remote: Option<&RemoteStorage>, image: &Image) -> Option<TieringProblem> {
    let problem = |cause: String, next_step: &str| TieringProblem {
        partition: None,
        cause,
        next_step: next_step.to_owned(),
    };
    let Some(remote) = remote else {
        let topic = image.tiered_topics().next()?;
        let next_step = "restart the broker with remote.log.storage.system.enable=true and object.store.url";
        return Some(problem(
            format!("it has no object store, but topic {} is tiered", topic.name),
            next_step,
        ));
    };
    let (level, effect) = match image.diskless_topics().next() {
        Some(_) => (RequiredLevel::FOR_DISKLESS, "diskless topics acknowledge nothing"),
        None => (RequiredLevel::FOR_TIERING, "segments stay on disk"),
    };
    if !level.is_met(image) && image.tiered_topics().next().is_some() {
        return Some(problem(
            "the restored feature levels do not allow the object store".to_owned(),
            "run `millrace features upgrade`",
        ));
    }
    if let Some(why) = &*remote.identity_problem.lock() {
        let next_step = "give all brokers the same object.store.url, with a prefix that no other cluster uses; \
             if the bucket or the mount was replaced, bring the original back; if only the object `identity` is lost, \
             run `millrace store rebuild-identity`";
        return Some(problem(
            format!("it does not write to the object store {}: {why}", remote.url),
            next_step,
        ));
    }
    if node.wal.with_status(|status| status.ignores_conditions) {
        let cause = format!(
            "the object store {} ignores conditional writes, so {effect}",
            remote.url
        );
        return Some(problem(
            cause,
            "use a store that supports If-None-Match, and restart the broker",
        ));
    }
    if let Some(why) = remote.client.problem() {
        let url = &remote.url;
        let cause = if remote.client.is_only_cleanup_failing() {
            format!("the object store {url} fails to list or delete, so unused objects stay there: {why}")
        } else {
            format!("the object store {url} is failing, so {effect} and remote reads wait: {why}")
        };
        // An empty store passes `millrace store check`.
        let next_step = if remote.client.identity.is_replaced() {
            "bring the original bucket or mount back"
        } else {
            CHECK_STORE
        };
        return Some(problem(cause, next_step));
    }
    let cause = "it rejects writes to diskless topics, because too many records wait for the object store \
                 or for the controllers";
    let next_step = "check the controller quorum and the store's bandwidth, or add brokers";
    node.wal
        .is_backlogged()
        .then(|| problem(cause.to_owned(), next_step))
}

/// Returns the problem of one replica.
pub fn partition_problem(node: &Node, image: &Image, handle: &PartitionHandle) -> Option<TieringProblem> {
    let problem = |cause: String, next_step: &str| TieringProblem {
        partition: Some(handle.name.to_string()),
        cause,
        next_step: next_step.to_owned(),
    };
    if let Some(why) = node
        .wal
        .with_status(|status| status.problems.get(&handle.id).cloned())
    {
        return Some(problem(
            format!("the new leader does not serve, because {why}"),
            "restore the objects under wal/ or make them readable. Otherwise delete the topic. This gives up all its records",
        ));
    }
    if let Some(object) = handle.remote.unreadable(node.now()) {
        let next_step = match object.reason {
            FormatError::Refused(_) => {
                "make the object readable again; it is neither missing nor damaged".to_owned()
            }
            _ => format!(
                "restore the object, or run `millrace store rebuild-manifest {}` to see what remains without it",
                handle.name
            ),
        };
        return Some(problem(object.to_string(), &next_step));
    }
    if let Some(fault) = &handle.remote.leader.lock().log_fault {
        return Some(problem(
            format!("a segment cannot be copied to the object store: {fault}"),
            "move the partition's leadership to another replica",
        ));
    }
    if handle.is_leader() && image.is_remote_log_stale(handle.id) && image.is_tiered(handle.id.topic) {
        let cause = "remote reads wait until the leader has found its newest manifest in the object store after the metadata rollback";
        return Some(problem(cause.to_owned(), CHECK_STORE));
    }
    let view = &handle.snapshot.load().view;
    let state = image.partition(handle.id)?;
    let is_deferred = matches!(view.serving, ServingState::Follower { .. })
        && (state.leader, state.leader_epoch) == (Some(node.id), view.leader_epoch);
    is_deferred.then(|| {
        let cause = if image.is_diskless(handle.id.topic) {
            "the new leader serves once it has read the write-ahead log from the object store"
        } else {
            "the leader lacks records that are in the object store, and serves once it has restarted \
                      its log there"
        };
        problem(cause.to_owned(), CHECK_STORE)
    })
}
