//! An inbound connection to a controller listener, with the caller's identity.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tls::Peer;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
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

/// The protocol of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// gRPC, after Millrace's own SASL frames if the listener uses SASL.
    Grpc,
    /// Kafka's protocol, which includes its own SASL exchange.
    Kafka,
}

/// An accepted connection.
#[derive(Debug)]
pub struct InboundConnection {
    pub stream: Stream,
    pub caller: Caller,
    pub protocol: Protocol,
    /// The bytes that were read to detect the protocol. They are returned first.
    prefix: Vec<u8>,
    /// Closes the connection when the SASL session expires. The peer then reconnects and authenticates again.
    session_expiry: Option<Pin<Box<Sleep>>>,
}

impl InboundConnection {
    /// Waits for the first bytes of a connection, and detects its protocol.
    ///
    /// A Kafka request starts with a four-byte length and an API key, and the high bytes of both are zero. HTTP/2 starts
    /// with a letter, and the length of Millrace's first SASL frame is followed by one.
    pub(crate) async fn detect(mut stream: Stream, caller: Caller) -> InboundConnection {
        let mut prefix = Vec::new();
        // The protocol's own reader sees a failure or the end of the stream again.
        while let Ok(byte) = stream.read_u8().await {
            prefix.push(byte);
            if prefix[0] != 0 || prefix.len() == 5 {
                break;
            }
        }
        let protocol = match prefix[..] {
            [0, _, _, _, 0] => Protocol::Kafka,
            _ => Protocol::Grpc,
        };
        InboundConnection {
            stream,
            caller,
            protocol,
            prefix,
            session_expiry: None,
        }
    }

    /// Makes the connection close after `session_lifetime`, if one is given.
    pub(crate) fn expire_after(&mut self, session_lifetime: Option<Duration>) {
        self.session_expiry = session_lifetime.map(|lifetime| Box::pin(tokio::time::sleep(lifetime)));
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
        if !self.prefix.is_empty() {
            let count = self.prefix.len().min(buf.remaining());
            buf.put_slice(self.prefix.drain(..count).as_slice());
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
