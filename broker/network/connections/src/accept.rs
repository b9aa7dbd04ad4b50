//! Accepts client connections and spawns a task for each.
//!
//! This module must not read from a connection.

use std::future::pending;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_metrics::client_failures::{Attempt, Cause};
use broker_network::sockets::evicting_pool::{Holder, Slot};
use broker_network::sockets::socket::Socket;
use broker_requests::context::ConnectionContext;
use broker_requests::dispatch::Dispatcher;
use host::{FdHeadroom, fd_headroom};
use metadata::principal::Principal;
use net::Listener;
use observe::Acceptor;
use task::RunQueue;
use tls::Peer;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tracing::debug;

use super::connection::{self, CloseReason, Transport};
use super::listener::{AcceptedConnection, ClientListener};
use super::reserved_connections::{Entitlement, find_entitlement};
use crate::clients::Clients;
use crate::connection_limits::{ConnectionLimits, Limit};

/// The state shared by the connections of one listener.
#[derive(Clone)]
struct ListenerContext {
    listener: Arc<ClientListener>,
    dispatcher: Arc<Dispatcher>,
    clients: Arc<Clients>,
    run_queue: Arc<RunQueue>,
    stopping: watch::Receiver<bool>,
}

/// The terms on which a connection is served.
struct Admission {
    limits: ConnectionLimits,
    /// See [`Transport::restriction`].
    restriction: Option<Cause>,
    /// True if the connection takes a slot of the reserve, from which a later one can evict it.
    is_reserved: bool,
}

/// Starts the task that accepts connections until the node stops.
pub fn start(
    client_listener: ClientListener,
    listener: Listener,
    dispatcher: Arc<Dispatcher>,
    clients: Arc<Clients>,
    run_queue: Arc<RunQueue>,
    stopping: watch::Receiver<bool>,
) {
    let ctx = ListenerContext {
        listener: Arc::new(client_listener),
        dispatcher,
        clients,
        run_queue,
        stopping,
    };
    task::spawn(accept(ctx, listener));
}

async fn accept(ctx: ListenerContext, listener: Listener) {
    let mut acceptor = Acceptor::new(&ctx.listener.name, listener);
    let mut stopping = ctx.stopping.clone();
    loop {
        let (stream, peer, headroom) = tokio::select! {
            accepted = acceptor.accept() => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => return,
        };
        let host = peer.ip();
        let throttle = ctx.clients.record_connection(&ctx.listener.name);
        if !throttle.is_zero() {
            ctx.record_failure(Cause::ListenerRate, host);
            tokio::select! {
                () = task::sleep(throttle) => {}
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
        }
        if headroom != FdHeadroom::Available {
            acceptor.warn_out_of_fds();
            match into_reserved_descriptor(&ctx.clients, stream, headroom).await {
                Some(stream) => ctx.admit_beyond(Cause::OutOfDescriptors, Duration::ZERO, stream, host),
                None => ctx.record_failure(Cause::OutOfDescriptors, host),
            }
        } else if let Err(wait) = ctx.clients.check_ip_connection_rate(&ctx.listener.name, host) {
            let reason = "the client's IP address exceeded its connection_creation_rate quota";
            ctx.listener.record_rejection(host, "rate", &reason);
            // A client that reconnects as soon as it is rejected would otherwise connect even more often.
            ctx.admit_beyond(Cause::AddressRate, wait, stream, host);
        } else {
            ctx.admit(stream, host);
        }
    }
}

/// Moves a connection out of the descriptors that files need, into that of a connection that it evicts. Otherwise clients that
/// have proved nothing could hold all reserved descriptors.
async fn into_reserved_descriptor(
    clients: &Clients,
    stream: TcpStream,
    headroom: FdHeadroom,
) -> Option<TcpStream> {
    if headroom != FdHeadroom::Exhausted {
        return Some(stream);
    }
    if !clients.excess_connections.close_one().await {
        return None;
    }
    // A duplicate gets the lowest free descriptor.
    let moved = stream.into_std().ok()?.try_clone().ok()?;
    if fd_headroom(&moved) == FdHeadroom::Exhausted {
        return None;
    }
    TcpStream::from_std(moved).ok()
}

/// Waits until the connection has lost its slot of the reserve, if it has one.
async fn evicted(slot: Option<&mut Slot>) {
    match slot {
        Some(slot) => slot.evicted().await,
        None => pending().await,
    }
}

impl ListenerContext {
    /// Serves a client if the limits allow it. One that has not finished its handshakes takes no connection slot.
    fn admit(&self, stream: TcpStream, host: IpAddr) {
        let connections = &self.clients.connections;
        match connections.check(&self.listener.name, host, self.limits(host)) {
            Ok(()) if self.listener.is_plaintext() => {
                let accepted = AcceptedConnection::without_sasl(Socket::Plain(stream), Peer::anonymous());
                self.serve(&self.ordinary(host), accepted, host);
            }
            Ok(()) => {
                task::spawn_isolated(self.clone().handshake_and_serve(stream, host));
            }
            Err(Limit::Address) => self.record_failure(self.record_rejection(Limit::Address, host), host),
            Err(limit) => self.admit_beyond(self.record_rejection(limit, host), Duration::ZERO, stream, host),
        }
    }

    async fn handshake_and_serve(self, stream: TcpStream, host: IpAddr) {
        if let Some(accepted) = self.listener.handshake(&self.dispatcher, stream, host).await {
            self.serve(&self.ordinary(host), accepted, host);
        }
    }

    /// Serves only brokers and operators, so that replication goes on and the limit can be raised. Any other client fails for
    /// `cause`, and its connection is closed once `close_delay` has passed.
    fn admit_beyond(&self, cause: Cause, close_delay: Duration, stream: TcpStream, host: IpAddr) {
        let pool = &self.clients.excess_connections.pending;
        let mut slot = pool.acquire(self.holder(host, Principal::anonymous()));
        let ctx = self.clone();
        task::spawn_isolated(async move {
            tokio::select! {
                biased;
                () = ctx.serve_if_entitled(cause, close_delay, stream, host) => {}
                () = slot.evicted() => ctx.record_failure(cause, host),
            }
        });
    }

    async fn serve_if_entitled(&self, cause: Cause, close_delay: Duration, stream: TcpStream, host: IpAddr) {
        let delay = task::sleep(close_delay);
        let handshake = self
            .listener
            .handshake_with_timeout(&self.dispatcher, stream, host);
        let Some(mut accepted) = handshake.await else {
            return;
        };
        let node = &self.clients.node;
        let (restriction, is_reserved) =
            match find_entitlement(node, &self.listener.name, host, &mut accepted).await {
                Some(Entitlement::Broker) => (None, false),
                Some(Entitlement::EarlierBroker) => (None, true),
                Some(Entitlement::Operator) => (Some(cause), true),
                // Only proof lifts the quota of an address.
                Some(Entitlement::PossibleOperator) if cause != Cause::AddressRate => (Some(cause), true),
                Some(Entitlement::PossibleOperator) | None => {
                    self.record_failure(cause, host);
                    return delay.await;
                }
            };
        let admission = Admission {
            limits: self.limits(host).only_per_ip(),
            restriction,
            is_reserved,
        };
        self.serve(&admission, accepted, host);
    }

    fn limits(&self, host: IpAddr) -> ConnectionLimits {
        self.clients.connection_limits(&self.listener.name, host)
    }

    fn ordinary(&self, host: IpAddr) -> Admission {
        Admission {
            limits: self.limits(host),
            restriction: None,
            is_reserved: false,
        }
    }

    fn holder(&self, host: IpAddr, principal: Principal) -> Holder {
        Holder {
            listener: Arc::clone(&self.listener.name),
            host,
            principal,
        }
    }

    fn serve(&self, admission: &Admission, accepted: AcceptedConnection, host: IpAddr) {
        if let Err(limit) = self.spawn_connection(admission, accepted, host) {
            let cause = self.record_rejection(limit, host);
            self.record_failure(cause, host);
        }
    }

    fn spawn_connection(
        &self,
        admission: &Admission,
        accepted: AcceptedConnection,
        host: IpAddr,
    ) -> Result<(), Limit> {
        let dispatcher = Arc::clone(&self.dispatcher);
        let clients = Arc::clone(&self.clients);
        let admitted = clients
            .connections
            .try_acquire(&self.listener.name, host, admission.limits)?;
        let mut slot = admission.is_reserved.then(|| {
            let holder = self.holder(host, accepted.session.peer().principal.clone());
            clients.excess_connections.reserved.acquire(holder)
        });
        clients.node.metrics.connections.inc();
        let client = ConnectionContext {
            listener: Arc::clone(&self.listener.name),
            host,
            port: accepted
                .socket
                .tcp()
                .peer_addr()
                .map_or(0, |address| address.port()),
            session: Arc::new(accepted.session),
            authorization_cache: Arc::default(),
            pipelined_errors: Arc::default(),
            produce_window: Arc::default(),
            lifetime: tokio::sync::watch::Sender::new(()),
        };
        let transport = Transport {
            socket: accepted.socket,
            frame_reader: accepted.frame_reader,
            authenticator: self.listener.authenticator.clone(),
            failures: Arc::clone(&self.listener.failures),
            restriction: admission.restriction,
        };
        let stopping = self.stopping.clone();
        let client_listener = Arc::clone(&self.listener);
        self.run_queue.detach_isolated(Box::pin(async move {
            let ended = tokio::select! {
                biased;
                () = evicted(slot.as_mut()) => Ok(CloseReason::Evicted),
                ended = connection::serve(transport, dispatcher, &clients, client, stopping) => ended,
            };
            match ended {
                Ok(CloseReason::UnexpectedTls) => client_listener.record_unexpected_tls(host),
                Ok(ended) => debug!(%host, ?ended, "connection closed"),
                Err(error) => debug!(%host, %error, "connection failed"),
            }
            drop((admitted, slot));
        }));
        Ok(())
    }

    /// Counts and logs a connection beyond a limit. Returns the cause for the client's failure.
    fn record_rejection(&self, limit: Limit, host: IpAddr) -> Cause {
        let (cause, detail) = match limit {
            Limit::Total => (Cause::ConnectionLimit, "the broker has reached max.connections"),
            Limit::Listener => (
                Cause::ConnectionLimit,
                "the listener has reached its max.connections",
            ),
            Limit::Address => (
                Cause::AddressLimit,
                "the client's IP address has reached max.connections.per.ip",
            ),
        };
        self.listener.record_rejection(host, "limit", &detail);
        cause
    }

    fn record_failure(&self, cause: Cause, host: IpAddr) {
        let failures = &self.listener.failures;
        failures.record_failure(Attempt::Connection, cause, host, String::new());
    }
}
