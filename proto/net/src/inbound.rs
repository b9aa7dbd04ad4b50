//! A connection that came in to a gRPC server, with who is at its other end.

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

/// Who calls. Services find it among the extensions of a request.
#[derive(Debug, Clone)]
pub struct Caller {
    /// From where.
    pub address: SocketAddr,
    /// Who it is; `None` on a connection in plain text.
    pub peer: Option<Peer>,
}

/// A connection that came in.
#[derive(Debug)]
pub struct InboundConnection {
    /// The connection.
    pub stream: Stream,
    /// Who is at its other end.
    pub caller: Caller,
    /// When his login ends, and the connection with it: he dials again, and logs in anew.
    session_expiry: Option<Pin<Box<Sleep>>>,
}

impl InboundConnection {
    /// A connection that lasts as long as a login, or until somebody ends it.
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
            // As if he had hung up.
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
