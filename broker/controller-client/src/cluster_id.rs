//! Chooses the cluster of a broker that has never followed one, from the controllers at its configured addresses.
//!
//! The first controller to respond may belong to another cluster, so the broker looks for the cluster that accounts for
//! most of those addresses. This module must not stop retrying. A broker that starts before its controllers waits for
//! them (BC-049).

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use grpc::cluster_identity::{ClusterIdentity, ClusterTally};
use grpc::v1::StatusReply;
use host::Clock;
use tracing::{debug, info};

use super::ControllerClient;

const RETRY_BACKOFF: Duration = Duration::from_millis(100);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for which a cluster without a majority of the addresses is passed over, while other addresses do not
/// respond. It is bounded because those addresses may be obsolete.
const MINORITY_WAIT: Duration = Duration::from_secs(10);

/// Retries until the controllers have identified the cluster, and returns its ID.
pub async fn fetch_cluster_id(controllers: &Arc<ControllerClient>, clock: &dyn Clock) -> String {
    info!("waiting for a controller to report the cluster ID");
    let identity = choose_cluster(controllers, clock, ClusterIdentity::default()).await;
    controllers.set_identity(identity.clone());
    identity.cluster_id
}

/// Sets the identity of a broker that knows its cluster ID. Call it after the lineage is read. If the founding ID is
/// unknown and there is a choice of controllers, a task queries them first, and all other calls wait for it.
pub fn complete_identity(controllers: &Arc<ControllerClient>, clock: &Arc<dyn Clock>, cluster_id: &str) {
    if controllers.identity.borrow().is_some() {
        return;
    }
    let known = ClusterIdentity {
        cluster_id: cluster_id.to_owned(),
        founding_id: controllers.followed_founding_id(),
    };
    if known.founding_id.is_some() || controllers.configured.len() == 1 {
        return controllers.set_identity(known);
    }
    let controllers = Arc::clone(controllers);
    let clock = Arc::clone(clock);
    task::detach(async move { controllers.set_identity(choose_cluster(&controllers, &*clock, known).await) });
}

/// Returns the best cluster that matches `known`, or `known` itself if every controller is foreign to it.
async fn choose_cluster(
    controllers: &ControllerClient,
    clock: &dyn Clock,
    known: ClusterIdentity,
) -> ClusterIdentity {
    let configured = &controllers.configured;
    let mut minority_since = None;
    loop {
        let query = async |address| (address, query_identified(controllers, address).await);
        let mut queries: FuturesUnordered<_> =
            configured.iter().map(|address| query(address.as_str())).collect();
        let mut tally = ClusterTally::default();
        let mut responded = Vec::new();
        let has_majority = |tally: &ClusterTally| {
            tally
                .best(configured)
                .is_some_and(|(_, count)| configured.len() < 2 * count)
        };
        while !has_majority(&tally)
            && let Some((address, result)) = queries.next().await
        {
            match result {
                Ok(reply) => {
                    let identity = ClusterIdentity::from(&reply);
                    let difference = known.difference(&identity);
                    controllers.set_foreign(address, difference.as_deref());
                    if difference.is_none() {
                        tally.record(
                            address,
                            identity.clone(),
                            reply.voters.into_iter().map(|voter| voter.address),
                        );
                    }
                    responded.push((address, identity));
                }
                Err(reason) => {
                    debug!(%address, why = %reason, "cannot get the cluster ID from a controller");
                    controllers.record_unreachable(address, &reason, clock.now());
                }
            }
        }
        let best = tally.best(configured).map(|(identity, _)| identity.clone());
        minority_since = best
            .as_ref()
            .map(|_| minority_since.unwrap_or_else(|| clock.now()));
        let has_waited = minority_since.is_some_and(|since| clock.now().since(since) >= MINORITY_WAIT);
        if has_majority(&tally) || has_waited || responded.len() == configured.len() {
            let chosen = best.unwrap_or(known);
            for (address, identity) in responded {
                controllers.set_foreign(address, chosen.difference(&identity).as_deref());
            }
            controllers.record_reachable();
            return chosen;
        }
        task::sleep(RETRY_BACKOFF).await;
    }
}

/// Returns the status of a controller that has joined a cluster, or the reason why there is none.
async fn query_identified(controllers: &ControllerClient, address: &str) -> Result<StatusReply, String> {
    let reply = controllers.query_status(address, STATUS_TIMEOUT).await;
    let reply = reply.map_err(|status| super::describe_status(&status))?;
    let has_joined = reply.founding.is_some() || reply.active || !reply.voters.is_empty();
    if has_joined && !reply.cluster_id.is_empty() {
        Ok(reply)
    } else {
        Err("the controller does not know its cluster ID yet".to_owned())
    }
}
