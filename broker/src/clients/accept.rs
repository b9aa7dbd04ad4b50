//! Accepts the connections of clients, each a task of its own.
//!
//! Must not: read a byte of a connection.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use host::FdHeadroom;
use net::Listener;
use observe::Acceptor;
use tls::Peer;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tracing::debug;

use super::connection::{Ended, Wire};
use super::entrance::{Entrance, Visitor};
use super::{connection, crowd};
use crate::handlers::call::Client;
use crate::net::socket::Socket;
use crate::node::Node;

/// Where somebody has come in.
#[derive(Clone)]
struct Hall {
    entrance: Arc<Entrance>,
    node: Arc<Node>,
    stopping: watch::Receiver<bool>,
}

/// Accepts connections until the node stops.
pub async fn accept(
    entrance: Entrance,
    listener: Listener,
    node: Arc<Node>,
    mut stopping: watch::Receiver<bool>,
) {
    let mut door = Acceptor::new(&entrance.name, listener);
    let hall = Hall {
        entrance: Arc::new(entrance),
        node,
        stopping: stopping.clone(),
    };
    loop {
        let (stream, peer, room) = tokio::select! {
            accepted = door.accept() => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => return,
        };
        let host = peer.ip();
        let pause = hall.node.accepted(&hall.entrance.name);
        if !pause.is_zero() {
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
        }
        if room == FdHeadroom::Available
            && let Err(wait) = hall.node.admits(&hall.entrance.name, host)
        {
            hall.keep_waiting(stream, host, wait);
            continue;
        }
        match room {
            FdHeadroom::Available if hall.entrance.is_open() => {
                hall.begin(Visitor::known(Socket::Plain(stream), Peer::anonymous()), host)
            }
            FdHeadroom::Available => drop(tokio::spawn(hall.clone().let_in(stream, host))),
            FdHeadroom::Reserved => {
                door.warn_out_of_fds();
                tokio::spawn(hall.clone().let_in_nodes(stream, host));
            }
            FdHeadroom::Exhausted => door.warn_out_of_fds(),
        }
    }
}

impl Hall {
    /// Has somebody show who he is, and serves him then. Those who do not say a word take nobody's place among the clients.
    async fn let_in(self, stream: TcpStream, host: IpAddr) {
        let limits = self.node.connection_limits(host);
        if !self.node.connections.has_place(host, limits) {
            return self.is_full(host);
        }
        if let Some(visitor) = self.entrance.greet(&self.node, stream, host).await {
            self.begin(visitor, host);
        }
    }

    /// Lets in those alone without whom the cluster cannot do. Gives back whoever else said something.
    async fn let_in_nodes(self, stream: TcpStream, host: IpAddr) -> Option<Visitor> {
        let mut visitor = self.entrance.greet_soon(&self.node, stream, host).await?;
        if !crowd::is_of_the_cluster(&mut visitor.socket).await {
            return Some(visitor);
        }
        self.begin(visitor, host);
        None
    }

    /// Closes a connection of an address that has made too many, and not at once: whoever tries again as soon as he can would
    /// do so even more often.
    fn keep_waiting(&self, stream: TcpStream, host: IpAddr, wait: Duration) {
        let why = "its address makes more connections than its connection_creation_rate allows";
        let (entrance, hall) = (&self.entrance, self.clone());
        entrance.refuses(host, "rate", &why);
        let Ok(place) = Arc::clone(&entrance.waiting).try_acquire_owned() else {
            return;
        };
        tokio::spawn(async move {
            let over = tokio::time::sleep(wait);
            let closed = hall.let_in_nodes(stream, host).await;
            if closed.is_some() {
                over.await;
            }
            drop((closed, place));
        });
    }

    fn begin(&self, visitor: Visitor, host: IpAddr) {
        let node = Arc::clone(&self.node);
        let Some(admitted) = node.connections.admit(host, node.connection_limits(host)) else {
            return self.is_full(host);
        };
        node.metrics.connections.inc();
        let client = Client {
            listener: Arc::clone(&self.entrance.name),
            host,
            session: Arc::new(visitor.session),
            remembered: Arc::default(),
            put_off: Arc::default(),
        };
        let wire = Wire {
            socket: visitor.socket,
            inbox: visitor.inbox,
            desk: self.entrance.desk.clone(),
        };
        let (stopping, entrance) = (self.stopping.clone(), Arc::clone(&self.entrance));
        tokio::spawn(async move {
            match connection::serve(wire, node, client, stopping).await {
                Ok(Ended::SpeaksTls) => entrance.heard_tls(host),
                Ok(ended) => debug!(%host, ?ended, "connection ended"),
                Err(error) => debug!(%host, %error, "connection broke"),
            }
            drop(admitted);
        });
    }

    fn is_full(&self, host: IpAddr) {
        debug!(%host, listener = %self.entrance.name, "too many connections; one is closed at once");
    }
}
