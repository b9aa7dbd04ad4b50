//! The transport that carries a connection's frames.

use std::io::{self, Error, ErrorKind};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use net::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use wire::{Encoded, Part, frame};

/// The maximum response size for a client, enough for the metadata of a few hundred thousand partitions. The first
/// bytes of TLS or HTTP would be a larger frame size.
pub const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// Beyond this size, a response's buffer grows with the data received, and not with the claimed length.
const TRUSTED_BYTES_MAX: usize = 8 << 20;

/// A carrier of frames. A broker has its own, for its receive buffers and for the simulator.
pub trait Transport {
    /// Sends a request frame, and returns the response frame without its length prefix.
    fn round_trip(&mut self, request: Encoded) -> BoxFuture<'_, io::Result<Bytes>>;
}

/// A plaintext or TLS stream. It never reads beyond a response, so its owner may take it back between requests.
#[derive(Debug)]
pub struct StreamTransport {
    pub stream: Stream,
    /// The timeout for each round trip.
    pub timeout: Duration,
}

impl StreamTransport {
    pub(crate) async fn write_frame(&mut self, request: Encoded) -> io::Result<()> {
        for part in request.into_parts() {
            if let Part::Bytes(bytes) = part {
                self.stream.write_all(&bytes).await?;
            }
        }
        self.stream.flush().await
    }
}

impl Transport for StreamTransport {
    fn round_trip(&mut self, request: Encoded) -> BoxFuture<'_, io::Result<Bytes>> {
        Box::pin(async move {
            let timeout = self.timeout;
            let response = async {
                self.write_frame(request).await?;
                read_frame(&mut self.stream).await
            };
            tokio::time::timeout(timeout, response).await.map_err(|_| {
                let reason = format!("no response within {} s", timeout.as_secs_f32());
                Error::new(ErrorKind::TimedOut, reason)
            })?
        })
    }
}

/// Reads a frame and strips its length prefix.
async fn read_frame(stream: &mut Stream) -> io::Result<Bytes> {
    let mut prefix = [0; frame::PREFIX];
    stream.read_exact(&mut prefix).await?;
    if let Some(other) = detect_other_protocol(prefix) {
        return Err(Error::other(other));
    }
    let size = frame::length(prefix, RESPONSE_BYTES_MAX).map_err(Error::other)?;
    let mut body = Vec::with_capacity(size.min(TRUSTED_BYTES_MAX));
    let read = stream.take(size as u64).read_to_end(&mut body).await?;
    if read < size {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(body.into())
}

/// Recognizes another protocol by its first bytes, which as a frame length would exceed every limit.
fn detect_other_protocol(prefix: [u8; frame::PREFIX]) -> Option<&'static str> {
    match prefix {
        [b'H', b'T', b'T', b'P'] => {
            Some("the server speaks HTTP, not the Kafka protocol; this may be the metrics port")
        }
        // A TLS alert: the server expected a TLS handshake.
        [0x15, 0x03, ..] => Some(
            "the listener requires TLS: use --command-config with a file that sets \
             security.protocol=SSL or SASL_SSL, or connect to a plaintext listener",
        ),
        _ => None,
    }
}
