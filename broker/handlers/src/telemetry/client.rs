//! Identifies the sender of a telemetry request, and finds its subscription.

use broker_data_path::request::context::RequestContext;
use broker_node::node::clients::truncated;
use broker_node::telemetry::{ClientIdentity, Subscription};
use ids::Uuid;

/// Returns the client's identity, and what the subscriptions request from it.
pub fn identify(ctx: &RequestContext, instance: Uuid) -> (ClientIdentity, Subscription) {
    let software = ctx.session.software();
    let attribute = |name: &str| match name {
        "client_id" => ctx.client_id.as_deref().map(str::to_owned),
        "client_instance_id" => Some(instance.to_string()),
        "client_software_name" => Some(software.map_or("unknown", |software| &software.name).to_owned()),
        "client_software_version" => Some(
            software
                .map_or("unknown", |software| &software.version)
                .to_owned(),
        ),
        "client_source_address" => Some(ctx.client_host.to_string()),
        "client_source_port" => Some(ctx.client_port.to_string()),
        _ => None,
    };
    let identity = ClientIdentity {
        instance,
        principal: ctx.peer.principal.to_string().into(),
        client_id: truncated(ctx.client_id.as_deref().unwrap_or_default()).into(),
        host: ctx.client_host,
    };
    (identity, ctx.node.subscriptions.for_client(&ctx.image, attribute))
}
