//! The two switches of the consumer and the streams rebalance protocol (G-27, Z-1).

use broker_data_path::request::context::RequestContext;
use metadata::feature::{GROUP_VERSION, STREAMS_VERSION};
use tracing::warn;

/// A rebalance protocol that a broker's configuration or a feature level can disable.
pub struct RebalanceProtocol {
    name: &'static str,
    feature: &'static str,
}

/// The protocol of consumer groups.
pub const CONSUMER: RebalanceProtocol = RebalanceProtocol {
    name: "consumer",
    feature: GROUP_VERSION,
};
/// The protocol of streams groups.
pub const STREAMS: RebalanceProtocol = RebalanceProtocol {
    name: "streams",
    feature: STREAMS_VERSION,
};

impl RebalanceProtocol {
    /// Returns why this broker does not serve the protocol, with the next step.
    pub fn disabled_reason(&self, ctx: &RequestContext) -> Option<String> {
        let Self { name, feature } = self;
        if !ctx
            .node
            .coordinators
            .rebalance_protocols
            .iter()
            .any(|protocol| protocol == name)
        {
            Some(format!(
                "the {name} rebalance protocol is not in the broker's group.coordinator.rebalance.protocols; add \
                 `{name}` there, or set group.protocol=classic in the client"
            ))
        } else if ctx.image.feature_level(feature) == 0 {
            Some(format!(
                "the {name} rebalance protocol needs {feature} 1; run `millrace features upgrade`, or set \
                 group.protocol=classic in the client"
            ))
        } else {
            None
        }
    }

    /// Like [`Self::disabled_reason`], but also logs the rejection. Clients retry, so the line is rate-limited.
    pub fn reject_member(&self, ctx: &RequestContext, group: &str) -> Option<String> {
        let reason = self.disabled_reason(ctx)?;
        if let Some(requests) = ctx
            .node
            .metrics
            .groups
            .rejection_log
            .lock()
            .record(ctx.node.now())
        {
            warn!(
                group,
                client_id = ctx.client_id.as_deref(),
                client_host = %ctx.client_host,
                requests,
                "a client asked for the {} rebalance protocol, which is disabled: {reason}",
                self.name
            );
        }
        Some(reason)
    }
}
