//! The two switches of the consumer and the streams rebalance protocol (G-27, Z-1).

use broker_requests::context::RequestContext;
use metadata::feature::{GROUP_VERSION, STREAMS_VERSION};
use metadata::security::Operation;
use tracing::warn;
use wire::ErrorCode;

use super::api_error::ApiError;
use super::group::check_access;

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
    fn disabled_reason(&self, ctx: &RequestContext) -> Option<String> {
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

    /// Checks that the protocol is enabled, and that the client may perform an operation on the group.
    pub fn check_group(
        &self,
        ctx: &RequestContext,
        operation: Operation,
        group: &str,
    ) -> Result<(), ApiError> {
        match self.disabled_reason(ctx) {
            Some(reason) => Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, reason)),
            None => check_access(ctx, operation, group),
        }
    }

    /// Like [`Self::check_group`], but logs that the protocol is disabled. Members retry, so the line is rate-limited.
    pub fn check_member(&self, ctx: &RequestContext, group: &str) -> Result<(), ApiError> {
        let Some(reason) = self.disabled_reason(ctx) else {
            return check_access(ctx, Operation::Read, group);
        };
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
        Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, reason))
    }
}
