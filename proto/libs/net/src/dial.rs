//! Outbound TCP connections. The host name is resolved for every attempt, and each address has its own timeout.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::resolve::resolve;

/// The delay before the next address is tried in parallel.
const ATTEMPT_DELAY: Duration = Duration::from_millis(100);
/// TCP keep-alive settings that detect a dead peer after five minutes.
const KEEP_ALIVE: TcpKeepalive = TcpKeepalive::new()
    .with_time(Duration::from_secs(120))
    .with_interval(Duration::from_secs(30))
    .with_retries(6);

/// Connects to a host. Its addresses are tried in resolver order, each for up to `timeout`. An unresponsive address
/// does not delay the others.
///
/// # Errors
/// The first error, if no address is reachable. `TimedOut` if the host does not respond.
pub async fn dial(host: &str, port: u16, timeout: Duration) -> io::Result<TcpStream> {
    dial_any(resolve(host, port, timeout).await?, timeout).await
}

async fn dial_any(addresses: Vec<SocketAddr>, time_limit: Duration) -> io::Result<TcpStream> {
    let mut remaining = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut first_error = None;
    loop {
        if let Some(address) = remaining.next() {
            attempts.push(async move {
                let connected = timeout(time_limit, TcpStream::connect(address)).await;
                connected.map_err(|_| timed_out("connection timed out"))?
            });
        }
        let finished = match remaining.len() {
            0 => attempts.next().await,
            _ => match timeout(ATTEMPT_DELAY, attempts.next()).await {
                Ok(finished) => finished,
                Err(_) => continue,
            },
        };
        match finished {
            Some(Ok(stream)) => {
                configure_socket(&stream);
                return Ok(stream);
            }
            Some(Err(error)) => {
                first_error.get_or_insert(error);
            }
            None => {
                let no_address =
                    || io::Error::new(io::ErrorKind::NotFound, "the host name resolves to no address");
                return Err(first_error.unwrap_or_else(no_address));
            }
        }
    }
}

fn timed_out(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, what)
}

/// Enables `TCP_NODELAY` and keep-alive. Errors are ignored: they mean that the socket was just closed, which its next
/// use reports.
pub(crate) fn configure_socket(stream: &TcpStream) {
    let _ = stream.set_nodelay(true);
    let _ = SockRef::from(stream).set_tcp_keepalive(&KEEP_ALIVE);
}

#[cfg(test)]
mod tests {
    use socket2::{Domain, Socket, Type};
    use tokio::net::TcpListener;

    use super::*;

    /// Returns an address that neither accepts nor refuses connections, because its backlog is full.
    async fn unresponsive_address() -> (SocketAddr, Vec<Socket>) {
        let listener = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        listener
            .bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into())
            .unwrap();
        listener.listen(0).unwrap();
        let address = listener.local_addr().unwrap().as_socket().unwrap();
        let mut sockets = vec![listener];
        loop {
            let client = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
            let is_full = client
                .connect_timeout(&address.into(), Duration::from_millis(50))
                .is_err();
            sockets.push(client);
            if is_full {
                return (address, sockets);
            }
        }
    }

    #[tokio::test]
    async fn unresponsive_address_does_not_delay_the_next() {
        let (unresponsive, _held) = unresponsive_address().await;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let there = listener.local_addr().unwrap();
        let long = Duration::from_secs(600);
        let reached = dial_any(vec![unresponsive, there], long).await.unwrap();
        assert_eq!(reached.peer_addr().unwrap(), there);
        assert!(SockRef::from(&reached).keepalive().unwrap());

        let short = Duration::from_millis(10);
        let error = dial_any(vec![unresponsive], short).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn connection_refused_is_reported_when_all_addresses_fail() {
        // The socket never listens, and keeps other tests from listening on its port.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let gone = socket.local_addr().unwrap();
        let error = dial_any(vec![gone, gone], Duration::from_secs(600))
            .await
            .unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        assert!(dial_any(Vec::new(), Duration::from_secs(1)).await.is_err());
    }
}
