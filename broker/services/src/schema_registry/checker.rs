//! Decides requests away from the network threads, because parsing and comparing schemas can take seconds.

use std::sync::Arc;

use broker_node::node::Node;
use schema_registry::api::{self, Reply, Request};
use schema_registry::{ApiError, Registry};
use tokio::sync::Semaphore;

use super::client::{ClientAcls, SchemaClient};

/// The requests that are decided at once. The rest of the processor is for the records.
static PERMITS: Semaphore = Semaphore::const_new(2);

/// Decides a request on a state.
pub async fn decide(
    node: &Arc<Node>,
    registry: &Registry,
    client: &SchemaClient,
    request: &Request,
) -> Result<Reply, ApiError> {
    let permit = PERMITS.acquire().await.expect("the semaphore is never closed");
    let node = Arc::clone(node);
    let registry = registry.clone();
    let client = client.clone();
    let request = request.clone();
    task::run_blocking(move || {
        // The work goes on even if the client has disconnected.
        let _permit = permit;
        let image = Arc::clone(&node.published.load().image);
        api::handle(
            &registry,
            &ClientAcls {
                node: &node,
                image: &image,
                client: &client,
            },
            &request,
        )
    })
    .await
}
