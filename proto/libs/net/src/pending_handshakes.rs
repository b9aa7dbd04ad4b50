//! Limits for connections that have not yet completed their TLS or SASL handshake.
//!
//! Each costs a few KiB and has a timeout, and their number is bounded.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tls::{Peer, Tls};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

use crate::stream::Stream;

/// The handshake timeout. A busy client on a poor network needs a second or two.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of pending handshakes. A new one evicts the oldest, so idle connections cannot lock others out.
const MAX_PENDING: usize = 1024;
/// The first byte of every TLS connection.
pub(crate) const TLS_HANDSHAKE_BYTE: u8 = 0x16;

/// The reason why a TLS connection was not accepted.
#[derive(Debug)]
pub enum TlsAcceptError {
    /// The peer does not use TLS. No bytes have been consumed from the stream.
    PlainText(TcpStream),
    /// The handshake failed or timed out. `tls::describe_error` gives a readable message.
    Failed(io::Error),
}

/// The pending handshakes of one listener.
#[derive(Debug, Default)]
pub struct PendingHandshakes {
    pending: Mutex<VecDeque<oneshot::Sender<()>>>,
}

impl PendingHandshakes {
    /// Runs the server side of a TLS handshake.
    ///
    /// # Errors
    /// [`TlsAcceptError`].
    pub async fn accept_tls(
        &self,
        stream: TcpStream,
        tls: &Arc<Tls>,
    ) -> Result<(Stream, Peer), TlsAcceptError> {
        self.accept_tls_with(stream, |stream| Stream::accept(stream, tls))
            .await
    }

    /// Like [`Self::accept_tls`], with a custom handshake.
    pub(crate) async fn accept_tls_with<F>(
        &self,
        stream: TcpStream,
        accept: impl FnOnce(TcpStream) -> F,
    ) -> Result<(Stream, Peer), TlsAcceptError>
    where
        F: Future<Output = io::Result<(Stream, Peer)>>,
    {
        let handshake = self.run(async {
            let first = peek_first_byte(&stream).await.map_err(TlsAcceptError::Failed)?;
            if first.is_some_and(|first| first != TLS_HANDSHAKE_BYTE) {
                return Err(TlsAcceptError::PlainText(stream));
            }
            accept(stream).await.map_err(TlsAcceptError::Failed)
        });
        handshake
            .await
            .unwrap_or_else(|timed_out| Err(TlsAcceptError::Failed(timed_out)))
    }

    /// Runs a handshake until it completes, times out or is evicted.
    ///
    /// # Errors
    /// `TimedOut`.
    pub async fn run<T>(&self, handshake: impl Future<Output = T>) -> io::Result<T> {
        let (slot, evicted) = oneshot::channel();
        self.register(slot);
        let timed_out = |reason| Err(io::Error::new(io::ErrorKind::TimedOut, reason));
        tokio::select! {
            biased;
            handshake = handshake => Ok(handshake),
            _ = evicted => timed_out("too many connections are waiting to complete a handshake"),
            () = tokio::time::sleep(HANDSHAKE_TIMEOUT) => timed_out("the peer did not complete the handshake in time"),
        }
    }

    fn register(&self, slot: oneshot::Sender<()>) {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        if pending.len() >= MAX_PENDING {
            pending.retain(|item| !item.is_closed());
        }
        if pending.len() >= MAX_PENDING {
            // Dropping the sender evicts the oldest handshake.
            pending.pop_front();
        }
        pending.push_back(slot);
    }
}

/// Returns the first byte without consuming it, or `None` at end of stream.
pub(crate) async fn peek_first_byte(stream: &TcpStream) -> io::Result<Option<u8>> {
    let mut first = [0];
    let count = stream.peek(&mut first).await?;
    Ok((count == 1).then_some(first[0]))
}
