//! A plaintext or TLS connection.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, TlsStream};

use crate::rejected_certificate::RejectedCertificate;
use rustls::pki_types::ServerName;
use rustls::server::{Acceptor, ClientHello};
use rustls::{Connection, ServerConfig};
use tls::{Peer, PresentedCertificate, Tls};

/// The time allowed for a final message to reach the peer.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

/// A TCP connection, with or without TLS.
#[derive(Debug)]
pub enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// Runs the server side of the TLS handshake, and returns the peer's identity.
    ///
    /// # Errors
    /// The handshake failed.
    pub async fn accept(stream: TcpStream, tls: &Tls) -> io::Result<(Stream, Peer)> {
        let presented = PresentedCertificate::default();
        // Without a request for client certificates, there is nothing to check.
        let config_for = |hello: &ClientHello<'_>| {
            tls.server_with_check(hello, Arc::clone(&presented), |_| true)
                .or_else(|| tls.server_for(hello))
        };
        Stream::accept_with(stream, config_for, &presented, tls).await
    }

    /// Like [`Self::accept`], with a server configuration obtained from `tls`.
    pub(crate) async fn accept_with(
        stream: TcpStream,
        config_for: impl FnOnce(&ClientHello<'_>) -> Option<Arc<ServerConfig>>,
        presented: &PresentedCertificate,
        tls: &Tls,
    ) -> io::Result<(Stream, Peer)> {
        let mut acceptor = LazyConfigAcceptor::new(Acceptor::default(), stream);
        let handshake = match (&mut acceptor).await {
            Ok(handshake) => handshake,
            Err(error) => {
                if let Some(stream) = acceptor.take_io() {
                    close_gracefully(stream).await;
                }
                return Err(error);
            }
        };
        let config = config_for(&handshake.client_hello()).ok_or(io::ErrorKind::Unsupported)?;
        let accepted = handshake.into_stream(config).into_fallible().await;
        let stream = match accepted {
            Ok(stream) => stream,
            Err((error, stream)) => {
                close_gracefully(stream).await;
                return Err(RejectedCertificate::wrap(error, presented, tls));
            }
        };
        let peer = tls
            .peer(stream.get_ref().1.peer_certificates())
            .map_err(io::Error::other)?;
        Ok((Stream::Tls(Box::new(stream.into())), peer))
    }

    /// Runs the client side of the TLS handshake with `host`.
    ///
    /// # Errors
    /// The peer is not trusted, or does not trust this side.
    pub async fn connect_tls(stream: TcpStream, host: &str, tls: &Tls) -> io::Result<(Stream, Peer)> {
        // A certificate never includes an IPv6 zone (`fe80::1%eth0`).
        let host = host.split('%').next().unwrap_or(host);
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let stream = TlsConnector::from(tls.client()).connect(name, stream).await?;
        let peer = tls
            .peer(stream.get_ref().1.peer_certificates())
            .map_err(io::Error::other)?;
        Ok((Stream::Tls(Box::new(stream.into())), peer))
    }

    /// Returns the underlying socket.
    pub fn socket(&self) -> &TcpStream {
        match self {
            Stream::Plain(stream) => stream,
            Stream::Tls(stream) => stream.get_ref().0,
        }
    }
}

/// Closes a connection so that the peer receives the last message. Closing with unread input would reset the connection
/// and could discard that message.
pub(crate) async fn close_gracefully(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let drain = async {
        stream.shutdown().await?;
        while stream.read(&mut [0; 1024]).await? != 0 {}
        io::Result::Ok(())
    };
    // Do not wait long for a peer that has gone or does not close its side.
    let _ = tokio::time::timeout(LINGER_TIMEOUT, drain).await;
}

/// With TLS 1.3, a client learns of a rejection only on its first read. Callers keep only an error's text, so it must
/// be readable.
fn describe_tls_error(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::InvalidData => io::Error::new(error.kind(), tls::describe_error(&error)),
        _ => error,
    }
}

impl Stream {
    /// Returns the socket and the TLS session, for callers that do their own I/O.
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
