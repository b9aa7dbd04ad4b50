//! Decides requests away from the network threads, because parsing and comparing schemas can take seconds.

use std::sync::Arc;

use broker_state::Node;
use schema_registry::api::{self, Reply, Request, Server};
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
        let published = node.published.load_full();
        let server = Server {
            cluster_id: &published.cluster_id,
            wall_time_ms: node.clock.wall().0,
        };
        api::handle(
            &registry,
            &ClientAcls {
                node: &node,
                image: &published.image,
                client: &client,
            },
            server,
            &request,
        )
    })
    .await
}
