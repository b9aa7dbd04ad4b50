//! Where those wait who have connected and not shown yet who they are: by TLS, or by a login.
//!
//! They cost next to nothing: a few KiB each, a time limit, and a bound on their number.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tls::{Peer, Tls};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

use crate::stream::Stream;

/// How long a handshake may take; that of a busy client on a bad line takes a second or two.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How many may wait. A newcomer takes the place of whoever waits longest: those who connect and say nothing keep nobody out.
const MAX_PENDING: usize = 1024;
/// The first byte of every connection by TLS.
pub(crate) const TLS_HANDSHAKE_BYTE: u8 = 0x16;

/// Why somebody was not let in.
#[derive(Debug)]
pub enum TlsAcceptError {
    /// He does not speak TLS. The connection is untouched: the words that he began with are still in it.
    PlainText(TcpStream),
    /// The handshake failed, or took too long; `tls::reason` says it in words.
    Failed(io::Error),
}

/// Those who wait at one listener.
#[derive(Debug, Default)]
pub struct PendingHandshakes {
    pending: Mutex<VecDeque<oneshot::Sender<()>>>,
}

impl PendingHandshakes {
    /// Has somebody who has connected show who he is.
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

    /// The same with a handshake of one's own.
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

    /// Waits for somebody as long as he may take, and as there is room.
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
        if MAX_PENDING <= pending.len() {
            pending.retain(|item| !item.is_closed());
        }
        if MAX_PENDING <= pending.len() {
            // Dropped: whoever waits for it is told.
            pending.pop_front();
        }
        pending.push_back(slot);
    }
}

/// What a connection begins with, left in it; `None` where it ended before.
pub(crate) async fn peek_first_byte(stream: &TcpStream) -> io::Result<Option<u8>> {
    let mut first = [0];
    let count = stream.peek(&mut first).await?;
    Ok((count == 1).then_some(first[0]))
}
