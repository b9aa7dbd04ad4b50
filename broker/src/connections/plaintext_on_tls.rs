//! Who speaks plain text where TLS is spoken is told so in words that his client understands and gives up on: most try again
//! for ever, and say nothing, when a connection just ends.
//!
//! Must not: serve a request.

use std::io;
use std::time::Duration;

use tokio::net::TcpStream;
use tracing::debug;
use wire::{Reader, RequestHeader};

use crate::handlers;
use crate::handlers::response::HandlerResult;
use crate::net::reader::{FrameReader, ReadOutcome};
use crate::net::socket::Socket;
use crate::net::writer;

/// How long somebody may take to ask, and to go.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// No client begins with more.
const FIRST_BYTES_MAX: usize = 16 * 1024;

/// Answers somebody who speaks plain text where TLS is spoken. An alert would be read as the length of an answer, of 352 MB; but
/// every Kafka client first asks what is served, and ends with an error when he hears that nothing is.
pub async fn reject_plaintext(stream: TcpStream) {
    let mut socket = Socket::Plain(stream);
    let result = tokio::time::timeout(REPLY_TIMEOUT, respond_until_closed(&mut socket)).await;
    if let Ok(Err(error)) = result {
        debug!(%error, "cannot send an error response to a plaintext client on a TLS listener");
    }
}

/// Answers until the other end goes. Some ask again.
async fn respond_until_closed(socket: &mut Socket) -> io::Result<()> {
    let mut frame_reader = FrameReader::new(FIRST_BYTES_MAX);
    loop {
        if let Some(frame) = frame_reader.take_frame().map_err(invalid)? {
            let header = RequestHeader::decode(&mut Reader::new(frame)).map_err(invalid)?;
            let HandlerResult::Send(response) = handlers::respond_unsupported(&header) else {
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
