//! Accepts client connections and spawns a task for each.
//!
//! This module must not read from a connection.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_node::client_failures::{Attempt, Cause};
use broker_node::sockets::connection_limits::{ConnectionLimits, Limit};
use broker_node::sockets::socket::Socket;
use host::FdHeadroom;
use net::Listener;
use observe::Acceptor;
use task::RunQueue;
use tls::Peer;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tracing::debug;

use super::connection::{CloseReason, Transport};
use super::listener::{AcceptedConnection, ClientListener};
use super::{connection, reserved_connections};
use crate::request::context::ConnectionContext;
use crate::request::dispatch::Dispatcher;

/// The state shared by the connections of one listener.
#[derive(Clone)]
struct ListenerContext {
    listener: Arc<ClientListener>,
    dispatcher: Dispatcher,
    run_queue: Arc<RunQueue>,
    stopping: watch::Receiver<bool>,
}

/// Starts the task that accepts connections until the node stops.
pub fn start(
    client_listener: ClientListener,
    listener: Listener,
    dispatcher: Dispatcher,
    run_queue: Arc<RunQueue>,
    stopping: watch::Receiver<bool>,
) {
    let ctx = ListenerContext {
        listener: Arc::new(client_listener),
        dispatcher,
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
        let throttle = ctx.dispatcher.services.node.record_connection(&ctx.listener.name);
        if !throttle.is_zero() {
            ctx.record_failure(Cause::ListenerRate, host);
            tokio::select! {
                () = task::sleep(throttle) => {}
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
        }
        if headroom == FdHeadroom::Available
            && let Err(wait) = ctx
                .dispatcher
                .services
                .node
                .check_ip_connection_rate(&ctx.listener.name, host)
        {
            ctx.throttle_connection(stream, host, wait);
            continue;
        }
        match headroom {
            FdHeadroom::Available => ctx.admit(stream, host),
            FdHeadroom::Reserved => {
                acceptor.warn_out_of_fds();
                task::spawn_isolated(
                    ctx.clone()
                        .serve_if_internal(stream, host, Cause::OutOfDescriptors),
                );
            }
            FdHeadroom::Exhausted => {
                acceptor.warn_out_of_fds();
                ctx.record_failure(Cause::OutOfDescriptors, host);
            }
        }
    }
}

impl ListenerContext {
    /// Serves a client if the limits allow it. One that has not finished its handshakes takes no connection slot.
    fn admit(&self, stream: TcpStream, host: IpAddr) {
        let connections = &self.dispatcher.services.node.connections;
        match connections.check(&self.listener.name, host, self.limits(host)) {
            Ok(()) if self.listener.is_plaintext() => {
                let accepted = AcceptedConnection::without_sasl(Socket::Plain(stream), Peer::anonymous());
                self.serve_within(self.limits(host), accepted, host);
            }
            Ok(()) => {
                task::spawn_isolated(self.clone().handshake_and_serve(stream, host));
            }
            Err(limit) => self.admit_beyond(limit, stream, host),
        }
    }

    async fn handshake_and_serve(self, stream: TcpStream, host: IpAddr) {
        if let Some(accepted) = self.listener.handshake(&self.dispatcher, stream, host).await {
            self.serve_within(self.limits(host), accepted, host);
        }
    }

    /// Lets replication go on at a full broker, and lets the operator see the cause and raise the limit.
    fn admit_beyond(&self, limit: Limit, stream: TcpStream, host: IpAddr) {
        let cause = self.record_rejection(limit, host);
        if limit == Limit::Address {
            return self.record_failure(cause, host);
        }
        let Ok(permit) = Arc::clone(&self.listener.throttled_permits).try_acquire_owned() else {
            return self.record_failure(cause, host);
        };
        let ctx = self.clone();
        task::spawn_isolated(async move {
            ctx.serve_if_internal(stream, host, cause).await;
            drop(permit);
        });
    }

    fn limits(&self, host: IpAddr) -> ConnectionLimits {
        let node = &self.dispatcher.services.node;
        node.connection_limits(&self.listener.name, host)
    }

    fn serve_within(&self, limits: ConnectionLimits, accepted: AcceptedConnection, host: IpAddr) {
        if let Err(limit) = self.spawn_connection(limits, accepted, host) {
            let cause = self.record_rejection(limit, host);
            self.record_failure(cause, host);
        }
    }

    /// Serves only brokers and the CLI. Any other client fails for `cause`; its connection is returned if it completed the
    /// handshake.
    async fn serve_if_internal(
        self,
        stream: TcpStream,
        host: IpAddr,
        cause: Cause,
    ) -> Option<AcceptedConnection> {
        let mut accepted = self
            .listener
            .handshake_with_timeout(&self.dispatcher, stream, host)
            .await?;
        if !reserved_connections::is_internal_client(&mut accepted.socket).await {
            self.record_failure(cause, host);
            return Some(accepted);
        }
        self.serve_within(self.limits(host).with_reserve(), accepted, host);
        None
    }

    /// Closes a connection from an address that exceeded its connection rate. The close is delayed, because otherwise a
    /// client that reconnects immediately would connect even more often.
    fn throttle_connection(&self, stream: TcpStream, host: IpAddr, wait: Duration) {
        let reason = "the client's IP address exceeded its connection_creation_rate quota";
        let client_listener = &self.listener;
        let ctx = self.clone();
        client_listener.record_rejection(host, "rate", &reason);
        let Ok(permit) = Arc::clone(&client_listener.throttled_permits).try_acquire_owned() else {
            return;
        };
        task::spawn_isolated(async move {
            let delay = task::sleep(wait);
            let closed = ctx.serve_if_internal(stream, host, Cause::AddressRate).await;
            if closed.is_some() {
                delay.await;
            }
            drop((closed, permit));
        });
    }

    fn spawn_connection(
        &self,
        limits: ConnectionLimits,
        accepted: AcceptedConnection,
        host: IpAddr,
    ) -> Result<(), Limit> {
        let dispatcher = self.dispatcher.clone();
        let node = &dispatcher.services.node;
        let admitted = node.connections.try_acquire(&self.listener.name, host, limits)?;
        node.metrics.connections.inc();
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
        };
        let stopping = self.stopping.clone();
        let client_listener = Arc::clone(&self.listener);
        self.run_queue.detach_isolated(Box::pin(async move {
            match connection::serve(transport, dispatcher, client, stopping).await {
                Ok(CloseReason::UnexpectedTls) => client_listener.record_unexpected_tls(host),
                Ok(ended) => debug!(%host, ?ended, "connection closed"),
                Err(error) => debug!(%host, %error, "connection failed"),
            }
            drop(admitted);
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
