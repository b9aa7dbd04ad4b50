//! A connection as requests and answers need it: plain, or by TLS.
//!
//! Must not: know a frame.

use std::io;

use bytes::BytesMut;
use net::Stream;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::tls_stream::TlsConnection;

/// A connection.
#[derive(Debug)]
pub enum Socket {
    /// In plain text: bytes go straight between the system and whoever has them.
    Plain(TcpStream),
    /// By TLS.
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
    /// The system's end of it.
    pub fn tcp(&self) -> &TcpStream {
        match self {
            Socket::Plain(stream) => stream,
            Socket::Tls(tls_conn) => tls_conn.tcp(),
        }
    }

    /// Waits until there may be something to read. Nothing is lost when it is dropped.
    ///
    /// # Errors
    /// The socket's.
    pub async fn readable(&self) -> io::Result<()> {
        match self {
            Socket::Plain(stream) => stream.readable().await,
            Socket::Tls(tls_conn) => tls_conn.readable().await,
        }
    }

    /// Reads what is there into the free part of a buffer; 0 when nothing more will come.
    ///
    /// # Errors
    /// The socket's, `WouldBlock` while nothing is there, `InvalidData` when somebody has meddled with the bytes.
    pub fn try_read_buf(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        match self {
            Socket::Plain(stream) => read_available(stream, buffer),
            Socket::Tls(tls_conn) => tls_conn.try_read_buf(buffer),
        }
    }

    /// Looks at the first bytes, which stay to be read: as many as are there and fit.
    ///
    /// # Errors
    /// The socket's.
    pub async fn peek(&mut self, first: &mut [u8]) -> io::Result<usize> {
        match self {
            Socket::Plain(stream) => stream.peek(first).await,
            Socket::Tls(tls_conn) => tls_conn.peek(first).await,
        }
    }
}

/// A read that leaves room in the buffer has emptied the socket. The runtime is told so, which saves the call that would find nothing.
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
