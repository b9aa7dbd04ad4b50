//! A connection as requests and answers need it: plain, or by TLS.
//!
//! Must not: know a frame.

use std::io;

use bytes::BytesMut;
use net::Stream;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::sealed::Sealed;

/// A connection.
#[derive(Debug)]
pub enum Socket {
    /// In plain text: bytes go straight between the system and whoever has them.
    Plain(TcpStream),
    /// By TLS.
    Tls(Box<Sealed>),
}

impl From<Stream> for Socket {
    fn from(stream: Stream) -> Socket {
        match stream.into_parts() {
            (stream, None) => Socket::Plain(stream),
            (stream, Some(tls)) => Socket::Tls(Box::new(Sealed::new(stream, tls))),
        }
    }
}

impl Socket {
    /// The system's end of it.
    pub fn tcp(&self) -> &TcpStream {
        match self {
            Socket::Plain(stream) => stream,
            Socket::Tls(sealed) => sealed.tcp(),
        }
    }

    /// Waits until there may be something to read. Nothing is lost when it is dropped.
    ///
    /// # Errors
    /// The socket's.
    pub async fn readable(&self) -> io::Result<()> {
        match self {
            Socket::Plain(stream) => stream.readable().await,
            Socket::Tls(sealed) => sealed.readable().await,
        }
    }

    /// Reads what is there into the free part of a buffer; 0 when nothing more will come.
    ///
    /// # Errors
    /// The socket's, `WouldBlock` while nothing is there, `InvalidData` when somebody has meddled with the bytes.
    pub fn try_read_buf(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        match self {
            Socket::Plain(stream) => read_what_is_there(stream, buffer),
            Socket::Tls(sealed) => sealed.try_read_buf(buffer),
        }
    }

    /// Looks at the first bytes, which stay to be read: as many as are there and fit.
    ///
    /// # Errors
    /// The socket's.
    pub async fn peek(&mut self, first: &mut [u8]) -> io::Result<usize> {
        match self {
            Socket::Plain(stream) => stream.peek(first).await,
            Socket::Tls(sealed) => sealed.peek(first).await,
        }
    }
}

/// A read that leaves room in the buffer has emptied the socket. The runtime is told so, which saves the call that would find nothing.
fn read_what_is_there(stream: &TcpStream, buffer: &mut BytesMut) -> io::Result<usize> {
    let free = buffer.capacity() - buffer.len();
    let mut all = None;
    let read = stream.try_io(Interest::READABLE, || match stream.try_read_buf(buffer)? {
        came if 0 < came && came < free => {
            all = Some(came);
            Err(io::ErrorKind::WouldBlock.into())
        }
        came => Ok(came),
    });
    all.map_or(read, Ok)
}
