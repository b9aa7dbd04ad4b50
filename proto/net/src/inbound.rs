//! An inbound connection to a gRPC server, with the caller's identity.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tls::Peer;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;
use tonic::transport::server::Connected;

use crate::stream::Stream;

/// The caller of a gRPC request. Services find it in the request extensions.
#[derive(Debug, Clone)]
pub struct Caller {
    pub address: SocketAddr,
    /// `None` on a plaintext connection without SASL.
    pub peer: Option<Peer>,
}

/// An accepted and authenticated connection.
#[derive(Debug)]
pub struct InboundConnection {
    pub stream: Stream,
    pub caller: Caller,
    /// Closes the connection when the SASL session expires. The peer then reconnects and authenticates again.
    session_expiry: Option<Pin<Box<Sleep>>>,
}

impl InboundConnection {
    /// Creates a connection that closes after `session_lifetime`, if one is given.
    pub(crate) fn new(
        stream: Stream,
        caller: Caller,
        session_lifetime: Option<Duration>,
    ) -> InboundConnection {
        InboundConnection {
            stream,
            caller,
            session_expiry: session_lifetime
                .map(|session_lifetime| Box::pin(tokio::time::sleep(session_lifetime))),
        }
    }
}

impl Connected for InboundConnection {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for InboundConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let is_expired = |expiry: &mut Pin<Box<Sleep>>| expiry.as_mut().poll(cx).is_ready();
        if self.session_expiry.as_mut().is_some_and(is_expired) {
            // Report end of stream, as if the peer had closed the connection.
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for InboundConnection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
