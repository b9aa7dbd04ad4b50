//! Sends a plaintext client on a TLS listener an error that it understands and treats as fatal. Most clients retry
//! forever, silently, if the connection just closes.
//!
//! This module must not serve a request.

use std::io;
use std::time::Duration;

use broker_network::sockets::reader::{FrameReader, ReadOutcome};
use broker_network::sockets::socket::Socket;
use broker_network::sockets::writer;
use broker_requests::dispatch;
use broker_requests::response::HandlerResult;
use tokio::net::TcpStream;
use tracing::debug;
use wire::{Reader, RequestHeader};

/// The time a client has to send its requests and disconnect.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// An upper bound for the size of a client's first request.
const FIRST_BYTES_MAX: usize = 16 * 1024;

/// Responds to a plaintext client on a TLS listener. The client would read a TLS alert as a response length of 352 MB.
/// But every Kafka client starts with ApiVersions, and fails with an error if no API is supported.
pub async fn reject_plaintext(stream: TcpStream) {
    let mut socket = Socket::Plain(stream);
    let result = task::timeout(REPLY_TIMEOUT, respond_until_closed(&mut socket)).await;
    if let Ok(Err(error)) = result {
        debug!(%error, "cannot send an error response to a plaintext client on a TLS listener");
    }
}

/// Responds until the client disconnects, because some clients retry.
async fn respond_until_closed(socket: &mut Socket) -> io::Result<()> {
    let mut frame_reader = FrameReader::new(FIRST_BYTES_MAX);
    loop {
        if let Some(frame) = frame_reader.take_frame().map_err(invalid)? {
            let header = RequestHeader::decode(&mut Reader::new(frame)).map_err(invalid)?;
            let HandlerResult::Send(response) = dispatch::respond_unsupported(&header) else {
                return Err(io::ErrorKind::Unsupported.into());
            };
            writer::send(socket, &response, None, None).await?;
        } else if frame_reader.fill(socket).await? == ReadOutcome::Eof {
            return Ok(());
        }
    }
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
