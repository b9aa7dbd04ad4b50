//! Calls the share coordinator of a share partition. If it is this broker, nothing is sent over the network.

use std::sync::Arc;
use std::time::Duration;

use broker_coordinator::event::{CoordinatorHandle, CoordinatorReport};
use broker_network::peers::broker_client::BrokerAddress;
use coordinator_core::CoordinatorType;
use futures::future::join_all;
use groups_core::{ShareStateChange, ShareStateJob, ShareStateResult};
use metadata::image::Image;
use share_groups_core::{LEASE_EXPIRY, Operation, Refusal, Reply, Request, SharePartitionKey};
use tracing::warn;

use super::registry::ShareRegistry;
use super::state_api::{Delete, Initialize, Read, Summarize, UNAVAILABLE, Write};

const BACKOFF_MIN: Duration = Duration::from_millis(5);
const BACKOFF_MAX: Duration = Duration::from_millis(200);

/// Starts a group coordinator's job, and reports its result to that coordinator.
pub fn start_job(share: &Arc<ShareRegistry>, job: ShareStateJob, coordinator: CoordinatorHandle) {
    let share = Arc::clone(share);
    task::detach(async move {
        let result = run_job(&share, job).await;
        coordinator.report(CoordinatorReport::ShareStateChanged(result));
    });
}

/// Sends each request of a job once.
async fn run_job(share: &Arc<ShareRegistry>, job: ShareStateJob) -> ShareStateResult {
    let calls = Request::for_job(&job).map(|request| async move {
        let reply = call(share, request.clone()).await;
        reply
            .is_err_and(|refusal| !request.is_settled_by(refusal))
            .then_some(request.key.partition)
    });
    let failed = join_all(calls).await.into_iter().flatten().collect();
    let mut changes = job.changes.iter();
    if changes.any(|(_, change)| matches!(change, ShareStateChange::Reset(_) | ShareStateChange::Delete)) {
        // A leader may deliver from the old state until its lease ends. No member can join while the job runs.
        task::sleep(LEASE_EXPIRY).await;
    }
    ShareStateResult {
        job: job.id,
        group: job.group,
        failed,
    }
}

/// Retries a request until a share coordinator accepts or rejects it.
pub async fn call_until_decided(
    share: &Arc<ShareRegistry>,
    key: &SharePartitionKey,
    operation: Operation,
) -> Reply {
    let request = Request {
        key: key.clone(),
        operation,
    };
    let started_at = share.node.now();
    let mut backoff = BACKOFF_MIN;
    loop {
        match call(share, request.clone()).await {
            // The coordinator's metadata may not have a new partition yet.
            Err(Refusal::WriteFailed(_) | Refusal::UnknownPartition) => {}
            reply => return reply,
        }
        if share.node.now().since(started_at) > share.state_timeout
            && share.should_warn("share coordinator", share.node.now()).is_some()
        {
            warn!(
                group = %key.group,
                "a share group is stalled, because its share coordinator is unavailable. Each partition of \
                 __share_group_state needs a leader and min.insync.replicas in the ISR. Run `millrace status`"
            );
        }
        task::sleep(backoff).await;
        backoff = (2 * backoff).min(BACKOFF_MAX);
    }
}

/// Sends a request once.
pub async fn call(share: &ShareRegistry, request: Request) -> Reply {
    let image = Arc::clone(&share.node.published.load().image);
    let key = request.key.coordinator_key();
    let Some((id, partition)) = coordinator_core::coordinator_partition(&image, CoordinatorType::Share, &key)
    else {
        if matches!(request.operation, Operation::Summarize | Operation::Delete) {
            return Ok(None);
        }
        share.creator.request_coordinator_topic(CoordinatorType::Share);
        return UNAVAILABLE;
    };
    let leader = partition.leader;
    if leader == Some(share.node.id) {
        return share
            .node
            .coordinators
            .call(Some(id), request)
            .await
            .unwrap_or(UNAVAILABLE);
    }
    let listener = &share.node.settings.inter_broker_listener;
    let Some(address) = leader.and_then(|leader| BrokerAddress::from_image(&image, leader, listener)) else {
        return UNAVAILABLE;
    };
    let has_moved = |image: &Image| image.partition(id).is_none_or(|now| now.leader != leader);
    tokio::select! {
        biased;
        reply = call_remote(share, address, request) => reply,
        () = share.node.wait_for_image(has_moved) => UNAVAILABLE,
    }
}

async fn call_remote(share: &ShareRegistry, address: BrokerAddress, request: Request) -> Reply {
    let queues = &share.state_queues;
    let timeout = share.state_timeout;
    let result = match request.operation {
        Operation::Initialize(..) | Operation::Reset(..) => {
            queues
                .initialize
                .call(address, Initialize(request), timeout)
                .await
        }
        Operation::Read(..) => queues.read.call(address, Read(request), timeout).await,
        Operation::Write(_) => queues.write.call(address, Write(request), timeout).await,
        Operation::Delete => queues.delete.call(address, Delete(request), timeout).await,
        Operation::Summarize => queues.summary.call(address, Summarize(request), timeout).await,
    };
    result.unwrap_or(UNAVAILABLE)
}
