//! A connection, plain or by TLS.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use rustls::pki_types::ServerName;
use rustls::{Connection, ServerConfig};
use tls::{Peer, Tls};

/// How long the last word may take to reach the other end.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

/// A connection.
#[derive(Debug)]
pub enum Stream {
    /// In plain text.
    Plain(TcpStream),
    /// By TLS.
    Tls(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// Has the other end show who it is, on a connection that came in.
    ///
    /// # Errors
    /// Why it is refused.
    pub async fn accept(stream: TcpStream, tls: &Tls) -> io::Result<(Stream, Peer)> {
        let config = tls.server().ok_or(io::ErrorKind::Unsupported)?;
        Stream::accept_with(stream, config, tls).await
    }

    /// The same by a configuration that `tls` gave.
    pub(crate) async fn accept_with(
        stream: TcpStream,
        config: Arc<ServerConfig>,
        tls: &Tls,
    ) -> io::Result<(Stream, Peer)> {
        let accepted = TlsAcceptor::from(config).accept(stream).into_fallible().await;
        let stream = match accepted {
            Ok(stream) => stream,
            Err((error, stream)) => {
                close_gracefully(stream).await;
                return Err(error);
            }
        };
        let peer = tls
            .peer(stream.get_ref().1.peer_certificates())
            .map_err(io::Error::other)?;
        Ok((Stream::Tls(Box::new(stream.into())), peer))
    }

    /// Protects a connection that went out to `host`.
    ///
    /// # Errors
    /// Why the other end is not trusted, or does not trust this one.
    pub async fn connect_tls(stream: TcpStream, host: &str, tls: &Tls) -> io::Result<(Stream, Peer)> {
        // No certificate names the interface by which an address is reached (`fe80::1%eth0`).
        let host = host.split('%').next().unwrap_or(host);
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let stream = TlsConnector::from(tls.client()).connect(name, stream).await?;
        let peer = tls
            .peer(stream.get_ref().1.peer_certificates())
            .map_err(io::Error::other)?;
        Ok((Stream::Tls(Box::new(stream.into())), peer))
    }

    /// The socket below.
    pub fn socket(&self) -> &TcpStream {
        match self {
            Stream::Plain(stream) => stream,
            Stream::Tls(stream) => stream.get_ref().0,
        }
    }
}

/// Closes a connection whose last word the other end must hear: were anything of it left unread here, the system would take that
/// word back.
pub(crate) async fn close_gracefully(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let drain = async {
        stream.shutdown().await?;
        while stream.read(&mut [0; 1024]).await? != 0 {}
        io::Result::Ok(())
    };
    // Whoever does not close his end, or has gone, is not waited for.
    let _ = tokio::time::timeout(LINGER_TIMEOUT, drain).await;
}

/// With TLS 1.3 whoever connects hears only now that he was refused. Those who pass an error on keep nothing of it but its words.
fn describe_tls_error(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::InvalidData => io::Error::new(error.kind(), tls::describe_error(&error)),
        _ => error,
    }
}

impl Stream {
    /// The socket, and what protects it: for whoever reads and writes in his own way.
    pub fn into_parts(self) -> (TcpStream, Option<Connection>) {
        match self {
            Stream::Plain(stream) => (stream, None),
            Stream::Tls(stream) => match *stream {
                TlsStream::Client(stream) => {
                    let (stream, tls) = stream.into_inner();
                    (stream, Some(tls.into()))
                }
                TlsStream::Server(stream) => {
                    let (stream, tls) = stream.into_inner();
                    (stream, Some(tls.into()))
                }
            },
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Stream::Tls(stream) => Pin::new(stream).poll_read(cx, buf).map_err(describe_tls_error),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            Stream::Tls(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Stream::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Stream::Tls(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }
}
