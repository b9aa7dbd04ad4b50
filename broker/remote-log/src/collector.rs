//! Executes the steps of [`remote_log::Collector`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker_state::Node;
use grpc::backup::Backup;
use ids::MetadataOffset;
use metadata::image::Image;
use metadata::snapshot::snapshot_records;
use remote_log::{ClusterName, Collector, CollectorContext, CollectorStep, RequestKind, StoreRequest};
use tracing::error;

use super::commits::Committer;
use super::remote_storage::RemoteStorage;

/// Runs until it is cancelled.
pub(super) async fn run(remote: Arc<RemoteStorage>, committer: Arc<Committer>) {
    let node = Arc::clone(&remote.node);
    let mut collector = Collector::new(node.id, remote.settings);
    node.wait_for_next_image(MetadataOffset(0)).await;
    loop {
        let image = Arc::clone(&node.published.load().image);
        let cluster = ClusterName {
            cluster_id: node.known_cluster_id(),
            founding_id: node.controllers.followed_founding_id().unwrap_or_default(),
        };
        let mut random = [0; 16];
        node.entropy.fill(&mut random);
        let step = collector.next_step(&CollectorContext {
            image: &image,
            cluster: &cluster,
            now: node.now(),
            random: u128::from_be_bytes(random),
        });
        publish_state(&remote, &collector, &image);
        let outcome = match step {
            CollectorStep::Wait(until) => {
                let _ = task::timeout(
                    until.since(node.now()),
                    node.wait_for_next_image(image.next_offset),
                )
                .await;
                continue;
            }
            CollectorStep::Store(request) if request.kind() == RequestKind::Cleanup => {
                remote.client.send_or_refuse(&request).await
            }
            CollectorStep::Store(request) => remote.client.send(&request).await,
            CollectorStep::CopyMetadata { key, image } => {
                let parts = vec![task::block_in_place(|| backup(&node, cluster, &image).encode())];
                remote.client.send(&StoreRequest::Put { key, parts }).await
            }
            CollectorStep::Commit(change) => committer.commit(change).await,
        };
        collector.complete(outcome, node.now());
    }
}

fn publish_state(remote: &RemoteStorage, collector: &Collector, image: &Image) {
    let is_verified = collector.is_store_verified(image);
    let store_id = image.remote.store.map(|store| store.id);
    remote
        .client
        .identity
        .set_expected(if is_verified { store_id } else { None });
    remote.is_verified.store(is_verified, Ordering::Relaxed);
    let before = std::mem::replace(
        &mut *remote.identity_problem.lock(),
        collector.problem().map(str::to_owned),
    );
    if let Some(why) = collector.problem()
        && before.is_none()
    {
        error!(
            url = remote.url,
            why, "this broker does not write to the object store; correct object.store.url"
        );
    }
}

/// A metadata copy is a backup file, so that `millrace metadata restore` accepts it.
fn backup(node: &Node, cluster: ClusterName, image: &Image) -> Backup {
    Backup {
        cluster_id: cluster.cluster_id,
        founding_id: cluster.founding_id,
        release: grpc::RELEASE.to_owned(),
        created_ms: node.clock.wall().0,
        position: image.snapshot_header(),
        records: snapshot_records(image).map(|record| record.encode()).collect(),
    }
}
