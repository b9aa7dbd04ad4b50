//! The way to a controller itself, for what must work while no broker can pass it on.

use std::io::Error;
use std::time::Duration;

use futures::TryFutureExt as _;
use hyper_util::rt::TokioIo;
use net::Patience;
use tonic::transport::{Channel, Uri};
use tower::service_fn;

use super::access::Access;
use crate::address::Address;

/// A connection for gRPC, protected as those to brokers are.
///
/// # Errors
/// Why there is none.
pub async fn channel(address: &Address, access: Access, dial: Duration) -> Result<Channel, String> {
    let to = address.clone();
    let connector = service_fn(move |_: Uri| {
        let (access, to) = (access.clone(), to.clone());
        async move {
            access
                .dial(&to, dial)
                .map_ok(TokioIo::new)
                .map_err(Error::other)
                .await
        }
    });
    let endpoint = net::endpoint(&address.to_string(), Patience { dial, quiet: None });
    let connected = endpoint.connect_with_connector(connector).await;
    connected.map_err(|error| root(&error))
}

/// The innermost reason: what stands around it only says that something failed.
fn root(error: &dyn std::error::Error) -> String {
    let mut inner = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    inner.to_string()
}
