//! gRPC to another node.

use std::io;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use crate::dial::dial;
use crate::nodes::Nodes;
use crate::stream::Stream;
use metadata::config::split_host_port;

/// How long another node may be silent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// So long may each of its addresses take to answer a dial, and so long again whoever answered to show who it is.
    pub dial: Duration,
    /// A quiet connection is asked this often whether its other end is there, and the answer may take as long; `None` is never.
    pub quiet: Option<Duration>,
}

/// A channel to a node's address, as [`crate::written`] writes it: in plain text where no `nodes` are given. It dials when it is used
/// and again after every loss, and resolves the name each time.
pub fn channel(address: &str, patience: Patience, nodes: Option<&Nodes>) -> Channel {
    let (to, nodes) = (address.to_owned(), nodes.cloned());
    let connecting = service_fn(move |_: Uri| {
        let (to, nodes) = (to.clone(), nodes.clone());
        async move {
            let connected = connect(&to, nodes.as_ref(), patience.dial).await;
            connected.map(TokioIo::new)
        }
    });
    endpoint(address, patience).connect_with_connector_lazy(connecting)
}

/// What such a channel says of the address, and how it is kept: for those who dial in another way.
pub fn endpoint(address: &str, patience: Patience) -> Endpoint {
    // The part behind a `%` says by which of this machine's interfaces, and no URI has it.
    let authority = match address.split_once('%') {
        Some((host, rest)) => format!("{host}]:{}", rest.rsplit(':').next().unwrap_or_default()),
        None => address.to_owned(),
    };
    let named = Endpoint::from_shared(format!("http://{authority}"));
    // What no URI can name is found out when it is dialled.
    let endpoint = named.unwrap_or_else(|_| Endpoint::from_static("http://node"));
    match patience.quiet {
        None => endpoint,
        Some(quiet) => endpoint
            .http2_keep_alive_interval(quiet)
            .keep_alive_timeout(quiet)
            .keep_alive_while_idle(true),
    }
}

async fn connect(address: &str, nodes: Option<&Nodes>, patience: Duration) -> io::Result<Stream> {
    let no_address = || io::Error::new(io::ErrorKind::InvalidInput, format!("{address} is no host:port"));
    let (host, port) = split_host_port(address).ok_or_else(no_address)?;
    let stream = dial(host, port, patience).await?;
    let Some(nodes) = nodes else {
        return Ok(Stream::Plain(stream));
    };
    let entered = tokio::time::timeout(patience, nodes.enter(stream, host)).await;
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "it did not let this end in in time");
    let in_words = |error: io::Error| io::Error::new(error.kind(), tls::describe_error(&error));
    entered.map_err(silent)?.map_err(in_words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_has_an_endpoint() {
        let patience = Patience {
            dial: Duration::from_secs(1),
            quiet: None,
        };
        for (address, authority) in [
            ("controller_1:9093", "http://controller_1:9093/"),
            ("[::1]:9093", "http://[::1]:9093/"),
            ("[fe80::1%eth0]:9093", "http://[fe80::1]:9093/"),
            ("no host:9093", "http://node/"),
        ] {
            assert_eq!(endpoint(address, patience).uri().to_string(), authority);
        }
    }
}
