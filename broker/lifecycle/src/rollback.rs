//! The broker's part in the recovery from a metadata rollback: it sends its inventory to an operator's
//! `millrace metadata restore`, and rejoins with a report of its logs.
//!
//! This module must not change a log before the controller has accepted the broker's history.

use std::sync::Arc;
use std::time::Duration;

use broker_core::rollback::inventory_records;
use broker_state::Node;
use grpc::v1;
use grpc::v1::rollback_client::RollbackClient;
use local_log::{LogFault, TopicPartition};
use metadata::rollback::StoredLog;
use tracing::{debug, warn};

/// The interval of offers while the broker has no session.
const OFFER_INTERVAL: Duration = Duration::from_secs(1);
const OFFER_TIMEOUT: Duration = Duration::from_secs(2);
const INVENTORY_TIMEOUT: Duration = Duration::from_secs(30);

/// Offers the inventory to every known controller while no controller responds to this broker's heartbeats.
pub async fn offer_while_without_session(node: Arc<Node>) {
    loop {
        task::sleep(OFFER_INTERVAL).await;
        if !node
            .health
            .has_response_within(node.now(), node.settings.heartbeat_interval + OFFER_INTERVAL)
        {
            let addresses = node.controllers.known_addresses();
            futures::future::join_all(
                addresses
                    .into_iter()
                    .map(|address| offer(Arc::clone(&node), address)),
            )
            .await;
        }
    }
}

/// Sends the inventory to a controller if that controller collects them.
pub(super) async fn offer(node: Arc<Node>, address: String) {
    let mut client = RollbackClient::new(node.controllers.channel(&address));
    let request = |inventory| v1::OfferRequest {
        cluster_id: node.known_cluster_id(),
        broker: node.id.0,
        inventory,
    };
    let reply = task::timeout(OFFER_TIMEOUT, client.offer(request(None))).await;
    if !matches!(reply, Ok(Ok(reply)) if reply.get_ref().wants_inventory) {
        return;
    }
    node.lineage_file().flush().await;
    let reader = Arc::clone(&node);
    let inventory = Some(task::run_blocking(move || inventory(&reader)).await);
    if let Ok(Err(status)) = task::timeout(INVENTORY_TIMEOUT, client.offer(request(inventory))).await {
        debug!(%address, %status, "cannot send the inventory of the logs");
    }
}

fn inventory(node: &Node) -> v1::Inventory {
    let image = Arc::clone(&node.published.load().image);
    let v1::StoredLogs {
        mut logs,
        is_incomplete,
    } = (&node.dirs.list_stored_logs()).into();
    // A power loss can make a classic log look tiered.
    logs.iter_mut()
        .for_each(|log| log.has_remote_records &= node.settings.object_store.is_some());
    v1::Inventory {
        broker: node.id.0,
        lineage: Some(node.lineage()),
        logs,
        is_incomplete,
        records: inventory_records(&image).map(|record| record.encode()).collect(),
    }
}

/// Sets aside the logs that the controller names in its response to a rejoin, and then adopts the controller's history.
///
/// # Errors
/// A log cannot be renamed. The broker must not serve it.
pub(super) async fn complete_rejoin(
    node: &Node,
    rejoined: v1::Rejoined,
    logs: &[StoredLog],
) -> Result<(), LogFault> {
    let named: std::collections::BTreeSet<_> = rejoined
        .set_aside
        .iter()
        .map(|log| (log.topic_id.as_str(), log.partition))
        .collect();
    for stored in logs.iter().filter(|log| !log.is_stray) {
        let topic_id = stored.partition.topic.to_string();
        let partition = stored.partition.index.0;
        if named.contains(&(topic_id.as_str(), partition)) {
            let topic = stored.topic_name.clone();
            let partition = TopicPartition { topic, partition };
            node.dirs.rename_as_stray(&partition)?;
            warn!(%partition, "another broker has served this partition since the metadata was rolled back, and the \
                 two logs may differ; this log was renamed and kept as a stray log");
        }
    }
    node.lineage_file()
        .rejoin(rejoined.lineage.unwrap_or_default())
        .await;
    Ok(())
}
