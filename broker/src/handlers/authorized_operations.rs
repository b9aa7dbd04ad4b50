//! The sets of operations that a client may do to a resource, as answers have them: a bit for each, by its number.

use metadata::security::{CLUSTER_NAME, Operation, ResourceType};

use super::context::RequestContext;

/// The field was not asked for.
pub const OMITTED: i32 = i32::MIN;

/// What the client may do to a resource, of all that makes sense for its type.
pub fn for_resource(ctx: &RequestContext, resource_type: ResourceType, name: &str) -> i32 {
    let operations = resource_type.operations().iter();
    operations
        .filter(|operation| ctx.authorize_quietly(**operation, resource_type, name))
        .fold(0, |set, operation| set | 1 << operation.number())
}

/// What he may do to the cluster; nothing where he may not describe it.
pub fn for_cluster(ctx: &RequestContext) -> i32 {
    match ctx.authorize_cluster(Operation::Describe) {
        true => for_resource(ctx, ResourceType::Cluster, CLUSTER_NAME),
        false => 0,
    }
}
