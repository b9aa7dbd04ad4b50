//! The authorized operations field of responses: one bit per operation, indexed by its number.

use metadata::security::{CLUSTER_NAME, Operation, ResourceType};

use crate::authorize::Authorize;

/// The value when the client did not request the field.
pub const OMITTED: i32 = i32::MIN;

/// Returns the operations that apply to the resource type and that the client may perform.
pub fn for_resource(ctx: &impl Authorize, resource_type: ResourceType, name: &str) -> i32 {
    let operations = resource_type.operations().iter();
    operations
        .filter(|operation| ctx.authorize_quietly(**operation, resource_type, name))
        .fold(0, |set, operation| set | 1 << operation.number())
}

/// Returns the client's operations on the cluster, or none if it may not describe the cluster.
pub fn for_cluster(ctx: &impl Authorize) -> i32 {
    if ctx.authorize_cluster(Operation::Describe) {
        for_resource(ctx, ResourceType::Cluster, CLUSTER_NAME)
    } else {
        0
    }
}
