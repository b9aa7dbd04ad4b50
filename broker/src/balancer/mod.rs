//! The broker's part of the balancer: it reports its load to the active controller, and starts the moves between its own
//! log directories.
//!
//! This module must not wait for a disk on a network thread.

mod local_moves;
mod report;

use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::forwarding;
use broker_state::Node;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::ConfigResource;
use tracing::debug;

use self::report::Reporter;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Reports for as long as the future is polled.
pub async fn run(node: Arc<Node>) {
    let mut reporter = Reporter::new(node.now());
    loop {
        node.wait_for_image(|image| can_report(&node, image)).await;
        let image = Arc::clone(&node.published.load().image);
        let (returned, request) = task::run_blocking({
            let node = Arc::clone(&node);
            move || {
                let request = reporter.measure(&node);
                (reporter, request)
            }
        })
        .await;
        reporter = returned;
        match forwarding::forward(&node.controllers, request, TIMEOUT).await {
            Ok(reply) if reply.refusal.is_none() => reporter.configure(&reply),
            response => debug!(?response, "cannot report the load to the controller"),
        }
        let changed = node.wait_for_image(|next| needs_report(&node, &image, next));
        let _ = task::timeout(reporter.interval(), changed).await;
    }
}

fn can_report(node: &Node, image: &Image) -> bool {
    let registered = image.brokers.get(&node.id);
    RequiredLevel::FOR_BALANCER.is_met(image)
        && registered.is_some_and(|broker| !broker.fenced && Some(broker.epoch) == node.epoch())
}

/// The controller drops its reports at a failover or a fencing, and a config may shorten the interval.
fn needs_report(node: &Node, before: &Image, after: &Image) -> bool {
    before.last_term != after.last_term
        || !can_report(node, after)
        || before.configs.get(&ConfigResource::ClusterDefault)
            != after.configs.get(&ConfigResource::ClusterDefault)
        || local_moves::requested(node, before) != local_moves::requested(node, after)
}
