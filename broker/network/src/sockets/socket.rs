//! A plaintext or TLS socket.
//!
//! This module must not know about frames.

use std::future::poll_fn;
use std::io;

use bytes::BytesMut;
use net::Stream;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::tls_stream::TlsConnection;

/// A client or broker connection.
#[derive(Debug)]
pub enum Socket {
    /// Plaintext: bytes pass directly between the kernel and the caller's buffer.
    Plain(TcpStream),
    Tls(Box<TlsConnection>),
}

impl From<Stream> for Socket {
    fn from(stream: Stream) -> Socket {
        match stream.into_parts() {
            (stream, None) => Socket::Plain(stream),
            (stream, Some(tls)) => Socket::Tls(Box::new(TlsConnection::new(stream, tls))),
        }
    }
}

impl Socket {
    /// Returns the underlying TCP stream.
    pub fn tcp(&self) -> &TcpStream {
        match self {
            Socket::Plain(stream) => stream,
            Socket::Tls(tls_conn) => tls_conn.tcp(),
        }
    }

    /// Waits until data may be readable. Cancel-safe.
    ///
    /// # Errors
    /// Socket errors.
    pub async fn readable(&self) -> io::Result<()> {
        match self {
            Socket::Plain(stream) => poll_fn(|context| stream.poll_read_ready(context)).await,
            Socket::Tls(tls_conn) => tls_conn.readable().await,
        }
    }

    /// Reads available data into the buffer's spare capacity. Returns 0 at end of stream.
    ///
    /// # Errors
    /// Socket errors, `WouldBlock` if no data is available, or `InvalidData` if TLS detects tampering.
    pub fn try_read_buf(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        match self {
            Socket::Plain(stream) => read_available(stream, buffer),
            Socket::Tls(tls_conn) => tls_conn.try_read_buf(buffer),
        }
    }

    /// Copies the available bytes that fit into `first` without consuming them.
    ///
    /// # Errors
    /// Socket errors.
    pub async fn peek(&mut self, first: &mut [u8]) -> io::Result<usize> {
        match self {
            Socket::Plain(stream) => stream.peek(first).await,
            Socket::Tls(tls_conn) => tls_conn.peek(first).await,
        }
    }
}

/// Reads from the socket. A short read has drained it, so the runtime's readiness is cleared, which saves a system call
/// that would find nothing.
fn read_available(stream: &TcpStream, buffer: &mut BytesMut) -> io::Result<usize> {
    let free = buffer.capacity() - buffer.len();
    let mut all = None;
    let read = stream.try_io(Interest::READABLE, || match stream.try_read_buf(buffer)? {
        received if 0 < received && received < free => {
            all = Some(received);
            Err(io::ErrorKind::WouldBlock.into())
        }
        received => Ok(received),
    });
    all.map_or(read, Ok)
}
