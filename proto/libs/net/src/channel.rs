//! gRPC channels to other nodes.

use std::io;
use std::time::Duration;

use config::split_host_port;
use hyper_util::rt::TokioIo;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use crate::dial::dial;
use crate::node_security::NodeSecurity;
use crate::stream::Stream;

/// The timeouts of a channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChannelTimeouts {
    /// The timeout for connecting to each address, and separately for the TLS and SASL handshakes.
    pub connect: Duration,
    /// The interval and the timeout of keep-alive pings on an idle connection. `None` disables them.
    pub keep_alive: Option<Duration>,
}

/// Creates a lazy channel to a `host:port` address, in plaintext if `security` is `None`. It connects on first use and
/// after every disconnect, and resolves the host name each time.
pub fn channel(address: &str, timeouts: ChannelTimeouts, security: Option<&NodeSecurity>) -> Channel {
    let to = address.to_owned();
    let security = security.cloned();
    let connector = service_fn(move |_: Uri| {
        let to = to.clone();
        let security = security.clone();
        async move {
            let connected = connect(&to, security.as_ref(), timeouts.connect).await;
            connected.map(TokioIo::new)
        }
    });
    endpoint(address, timeouts).connect_with_connector_lazy(connector)
}

/// Returns the endpoint, with URI and keep-alive settings, for callers that bring their own connector.
pub fn endpoint(address: &str, timeouts: ChannelTimeouts) -> Endpoint {
    // A URI cannot contain the IPv6 zone that follows `%`.
    let authority = match address.split_once('%') {
        Some((host, rest)) => format!("{host}]:{}", rest.rsplit(':').next().unwrap_or_default()),
        None => address.to_owned(),
    };
    let parsed = Endpoint::from_shared(format!("http://{authority}"));
    // An address that is not a valid URI fails later, on connect.
    let endpoint = parsed.unwrap_or_else(|_| Endpoint::from_static("http://node"));
    match timeouts.keep_alive {
        None => endpoint,
        Some(interval) => endpoint
            .http2_keep_alive_interval(interval)
            .keep_alive_timeout(interval)
            .keep_alive_while_idle(true),
    }
}

async fn connect(address: &str, security: Option<&NodeSecurity>, time_limit: Duration) -> io::Result<Stream> {
    let invalid_address = || {
        io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("invalid address {address}: expected host:port"),
        )
    };
    let (host, port) = split_host_port(address).ok_or_else(invalid_address)?;
    let stream = dial(host, port, time_limit).await?;
    let Some(security) = security else {
        return Ok(Stream::Plain(stream));
    };
    let authenticated = tokio::time::timeout(time_limit, security.handshake(stream, host)).await;
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "the TLS or SASL handshake timed out");
    let describe = |error: io::Error| io::Error::new(error.kind(), tls::describe_error(&error));
    authenticated.map_err(timed_out)?.map_err(describe)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_has_an_endpoint() {
        let timeouts = ChannelTimeouts {
            connect: Duration::from_secs(1),
            keep_alive: None,
        };
        for (address, authority) in [
            ("controller_1:9093", "http://controller_1:9093/"),
            ("[::1]:9093", "http://[::1]:9093/"),
            ("[fe80::1%eth0]:9093", "http://[fe80::1]:9093/"),
            ("no host:9093", "http://node/"),
        ] {
            assert_eq!(endpoint(address, timeouts).uri().to_string(), authority);
        }
    }
}
