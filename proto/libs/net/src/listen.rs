//! Listening sockets. They are bound early, to detect a port conflict before anything else is opened, and listen only
//! once the node serves them.

use std::future::poll_fn;
use std::io;
use std::net::{
    IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener as StdListener, ToSocketAddrs, UdpSocket,
};
use std::task::Poll;

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::{TcpListener, TcpStream};

use crate::dial::configure_socket;

/// The length of the accept queue.
const BACKLOG: i32 = 1024;
/// The number of ephemeral ports to try until one is free on every address.
const BIND_ATTEMPTS: usize = 16;

/// Sockets that are bound to every address of a host but do not listen yet.
#[derive(Debug)]
pub struct BoundSockets {
    sockets: Vec<Socket>,
    addresses: Vec<SocketAddr>,
}

/// Binds a port on every local address of `host`, or on all interfaces if the host is `None` or `::`. Port 0 picks a
/// free port.
///
/// # Errors
/// The port is in use on one of the addresses, the name does not resolve, or no address is local.
pub fn bind(host: Option<&str>, port: u16) -> io::Result<BoundSockets> {
    let Some(host) = host.filter(|host| *host != "::") else {
        let bind_wildcard = |ip: IpAddr| bind_all(&[SocketAddr::new(ip, port)]);
        // Fall back to IPv4 on a machine without IPv6.
        return match bind_wildcard(Ipv6Addr::UNSPECIFIED.into()) {
            Err(error) if is_address_unavailable(&error) => bind_wildcard(Ipv4Addr::UNSPECIFIED.into()),
            bound => bound,
        };
    };
    let mut addresses: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
    addresses.dedup();
    bind_all(&addresses)
}

fn bind_all(addresses: &[SocketAddr]) -> io::Result<BoundSockets> {
    for _ in 1..BIND_ATTEMPTS {
        match try_bind_all(addresses) {
            // The port that the OS chose for the first address is in use on another one.
            Err(error) if is_ephemeral(addresses) && error.kind() == io::ErrorKind::AddrInUse => {}
            bound => return bound,
        }
    }
    try_bind_all(addresses)
}

fn is_ephemeral(addresses: &[SocketAddr]) -> bool {
    addresses.iter().all(|address| address.port() == 0)
}

fn try_bind_all(addresses: &[SocketAddr]) -> io::Result<BoundSockets> {
    let mut found = BoundSockets {
        sockets: Vec::new(),
        addresses: Vec::new(),
    };
    let mut last_error = io::Error::new(io::ErrorKind::NotFound, "the host name resolves to no address");
    for address in addresses {
        let mut address = *address;
        if let Some(first) = found.addresses.first()
            && address.port() == 0
        {
            address.set_port(first.port());
        }
        match bind_socket(address) {
            Ok(socket) => {
                let address = socket.local_addr()?.as_socket();
                found.addresses.push(address.ok_or(io::ErrorKind::Unsupported)?);
                found.sockets.push(socket);
            }
            // A name often has non-local addresses, such as those of another IP family or of a load balancer.
            Err(error) if is_address_unavailable(&error) => last_error = error,
            Err(error) => return Err(error),
        }
    }
    if found.sockets.is_empty() {
        Err(last_error)
    } else {
        Ok(found)
    }
}

fn is_address_unavailable(error: &io::Error) -> bool {
    let code = error.raw_os_error().map(rustix::io::Errno::from_raw_os_error);
    error.kind() == io::ErrorKind::AddrNotAvailable || code == Some(rustix::io::Errno::AFNOSUPPORT)
}

fn bind_socket(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.ip() == IpAddr::from(Ipv6Addr::UNSPECIFIED) {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

impl BoundSockets {
    /// Returns the bound addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Returns the port, which is the same for every address.
    pub fn port(&self) -> u16 {
        self.addresses.first().map_or(0, SocketAddr::port)
    }

    /// Starts listening now, so that no other process can take the port. Connections queue until they are accepted.
    ///
    /// # Errors
    /// As [`Self::listen`].
    pub fn listen_early(self) -> io::Result<BoundSockets> {
        for socket in &self.sockets {
            socket.listen(BACKLOG)?;
        }
        Ok(self)
    }

    /// Starts listening. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// An OS error, such as `AddrInUse` if another process listens on the port.
    pub fn listen(self) -> io::Result<Listener> {
        let mut sockets = Vec::new();
        for socket in self.sockets {
            socket.listen(BACKLOG)?;
            sockets.push(TcpListener::from_std(StdListener::from(socket))?);
        }
        Ok(Listener {
            sockets,
            addresses: self.addresses,
            next: 0,
        })
    }
}

/// A listener on every address of a host.
#[derive(Debug)]
pub struct Listener {
    sockets: Vec<TcpListener>,
    addresses: Vec<SocketAddr>,
    /// The next socket to poll. Round-robin keeps a busy address from starving the others.
    next: usize,
}

impl Listener {
    /// Returns the listening addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Returns true if a local connection to `address` would reach this listener.
    pub fn accepts_address(&self, address: SocketAddr) -> bool {
        let is_wildcard = |local: &SocketAddr| local.ip().is_unspecified() && local.port() == address.port();
        // Only an address of this machine can be bound.
        let is_local = || UdpSocket::bind((address.ip(), 0)).is_ok();
        self.addresses.contains(&address) || (self.addresses.iter().any(is_wildcard) && is_local())
    }

    /// Accepts the next connection. An IPv4-mapped peer address is returned as IPv4. This method is cancel-safe.
    ///
    /// # Errors
    /// An OS error, such as running out of file descriptors. The caller may retry.
    pub async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, mut peer) = poll_fn(|context| {
            let count = self.sockets.len();
            for step in 0..count {
                let index = (self.next + step) % count;
                if let Poll::Ready(accepted) = self.sockets[index].poll_accept(context) {
                    self.next = index + 1;
                    return Poll::Ready(accepted);
                }
            }
            Poll::Pending
        })
        .await?;
        peer.set_ip(peer.ip().to_canonical());
        configure_socket(&stream);
        Ok((stream, peer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn all_addresses_listen_on_the_same_port() {
        let both = ["127.0.0.1:0", "127.0.0.2:0"].map(|address| address.parse().unwrap());
        let mut listener = bind_all(&both).unwrap().listen().unwrap();
        let addresses = listener.addresses().to_vec();
        assert_eq!(addresses.len(), 2);
        assert_eq!(addresses[0].port(), addresses[1].port());
        for address in addresses {
            let client = TcpStream::connect(address).await.unwrap();
            let (_, peer) = listener.accept().await.unwrap();
            assert_eq!(peer, client.local_addr().unwrap());
        }
    }

    #[test]
    fn bind_skips_foreign_addresses_but_fails_on_a_port_in_use() {
        // 192.0.2.0/24 is reserved for documentation.
        let with_other = |port| [([127, 0, 0, 1], port).into(), ([192, 0, 2, 1], port).into()];
        let found = bind_all(&with_other(0)).unwrap();
        assert_eq!(found.addresses().len(), 1);
        assert!(bind_all(&with_other(0)[1..]).is_err());

        let held = StdListener::bind("127.0.0.1:0").unwrap();
        let taken = held.local_addr().unwrap();
        let error = bind_all(&[([127, 0, 0, 2], taken.port()).into(), taken]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
    }

    #[tokio::test]
    async fn wildcard_listener_reports_ipv4_clients_as_ipv4() {
        let mut listener = bind(None, 0).unwrap().listen().unwrap();
        let port = listener.addresses()[0].port();
        let _client = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        let is_at = |ip: [u8; 4], port| listener.accepts_address((ip, port).into());
        assert!(is_at([127, 0, 0, 1], port));
        assert!(!is_at([127, 0, 0, 1], port ^ 1));
        assert!(!is_at([192, 0, 2, 1], port), "it is another machine's");
        assert_eq!(
            listener.accept().await.unwrap().1.ip(),
            IpAddr::from([127, 0, 0, 1])
        );
    }
}
