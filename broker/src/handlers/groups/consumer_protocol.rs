//! The two switches of the consumer rebalance protocol (G-27).

use metadata::feature::GROUP_VERSION;
use tracing::warn;

use crate::handlers::context::RequestContext;

/// Returns why this broker does not serve the protocol, with the next step.
pub fn disabled_reason(ctx: &RequestContext) -> Option<&'static str> {
    if !ctx.node.coordinators.allows_consumer_protocol {
        Some(
            "the consumer rebalance protocol is not in the broker's group.coordinator.rebalance.protocols; add \
             `consumer` there, or set group.protocol=classic in the client",
        )
    } else if ctx.image.feature_level(GROUP_VERSION) == 0 {
        Some(
            "the consumer rebalance protocol needs group.version 1; run `millrace features upgrade`, or set \
             group.protocol=classic in the client",
        )
    } else {
        None
    }
}

/// Logs that a member was rejected. Clients retry, so the line is rate-limited.
pub fn log_rejected_member(ctx: &RequestContext, group: &str, reason: &str) {
    let due = ctx
        .node
        .metrics
        .groups
        .rejection_log
        .lock()
        .record(ctx.node.now());
    if let Some(requests) = due {
        warn!(
            group,
            client_id = ctx.client_id.as_deref(),
            client_host = %ctx.client_host,
            requests,
            "a client asked for the consumer rebalance protocol, which is disabled: {reason}"
        );
    }
}
