//! Accepts client connections and spawns a task for each.
//!
//! This module must not read from a connection.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_node::sockets::socket::Socket;
use host::FdHeadroom;
use net::Listener;
use observe::Acceptor;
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
    stopping: watch::Receiver<bool>,
}

/// Starts the task that accepts connections until the node stops.
pub fn start(
    client_listener: ClientListener,
    listener: Listener,
    dispatcher: Dispatcher,
    stopping: watch::Receiver<bool>,
) {
    task::spawn(accept(client_listener, listener, dispatcher, stopping));
}

async fn accept(
    client_listener: ClientListener,
    listener: Listener,
    dispatcher: Dispatcher,
    mut stopping: watch::Receiver<bool>,
) {
    let mut acceptor = Acceptor::new(&client_listener.name, listener);
    let ctx = ListenerContext {
        listener: Arc::new(client_listener),
        dispatcher,
        stopping: stopping.clone(),
    };
    loop {
        let (stream, peer, headroom) = tokio::select! {
            accepted = acceptor.accept() => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => return,
        };
        let host = peer.ip();
        let throttle = ctx.dispatcher.services.node.record_connection(&ctx.listener.name);
        if !throttle.is_zero() {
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
            FdHeadroom::Available if ctx.listener.is_plaintext() => ctx.spawn_connection(
                AcceptedConnection::without_sasl(Socket::Plain(stream), Peer::anonymous()),
                host,
            ),
            FdHeadroom::Available => {
                task::spawn_isolated(ctx.clone().handshake_and_serve(stream, host));
            }
            FdHeadroom::Reserved => {
                acceptor.warn_out_of_fds();
                task::spawn_isolated(ctx.clone().serve_if_internal(stream, host));
            }
            FdHeadroom::Exhausted => acceptor.warn_out_of_fds(),
        }
    }
}

impl ListenerContext {
    /// Authenticates a client and then serves it. A client that sends nothing does not take a connection slot.
    async fn handshake_and_serve(self, stream: TcpStream, host: IpAddr) {
        let limits = self
            .dispatcher
            .services
            .node
            .connection_limits(&self.listener.name, host);
        if !self
            .dispatcher
            .services
            .node
            .connections
            .has_capacity(&self.listener.name, host, limits)
        {
            return self.log_limit_reached(host);
        }
        if let Some(accepted) = self.listener.handshake(&self.dispatcher, stream, host).await {
            self.spawn_connection(accepted, host);
        }
    }

    /// Serves only brokers and the CLI. Returns the connection of any other client that completed the handshake.
    async fn serve_if_internal(self, stream: TcpStream, host: IpAddr) -> Option<AcceptedConnection> {
        let mut accepted = self
            .listener
            .handshake_with_timeout(&self.dispatcher, stream, host)
            .await?;
        if !reserved_connections::is_internal_client(&mut accepted.socket).await {
            return Some(accepted);
        }
        self.spawn_connection(accepted, host);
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
            let closed = ctx.serve_if_internal(stream, host).await;
            if closed.is_some() {
                delay.await;
            }
            drop((closed, permit));
        });
    }

    fn spawn_connection(&self, accepted: AcceptedConnection, host: IpAddr) {
        let dispatcher = self.dispatcher.clone();
        let node = &dispatcher.services.node;
        let limits = node.connection_limits(&self.listener.name, host);
        let Some(admitted) = node.connections.try_acquire(&self.listener.name, host, limits) else {
            return self.log_limit_reached(host);
        };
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
        };
        let stopping = self.stopping.clone();
        let client_listener = Arc::clone(&self.listener);
        task::spawn_isolated(async move {
            match connection::serve(transport, dispatcher, client, stopping).await {
                Ok(CloseReason::UnexpectedTls) => client_listener.record_unexpected_tls(host),
                Ok(ended) => debug!(%host, ?ended, "connection closed"),
                Err(error) => debug!(%host, %error, "connection failed"),
            }
            drop(admitted);
        });
    }

    fn log_limit_reached(&self, host: IpAddr) {
        debug!(%host, listener = %self.listener.name, "connection limit reached; closing the new connection");
    }
}
