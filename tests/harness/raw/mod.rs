//! A second, small implementation of the Kafka protocol, for queries and for requests that no client would send.
//!
//! It hand-encodes the last versions before the compact encoding and shares no code with the broker, so a bug there
//! cannot hide here. Only `transactions` and `consumer_groups` borrow the broker's codec. It must never be used where a
//! real client can do the same.

pub mod admin;
pub mod batch;
pub mod bytes;
pub mod consumer_groups;
pub mod groups;
pub mod members;
pub mod requests;
pub mod transactions;

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use bytes::{Reader, Writer};

pub use batch::Batch;
pub use requests::{NewTopic, code};

/// Default response timeout. It is long enough for a machine with a shared disk, so only a real failure times out.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum response size, in bytes.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// The result of waiting for a response.
#[derive(Debug, PartialEq, Eq)]
pub enum RawResponse {
    /// One frame, without its length.
    Frame(Vec<u8>),
    /// The peer closed the connection.
    Closed,
    /// A fatal TLS alert in plaintext, by its number.
    Alert(u8),
    /// Nothing arrived before the timeout.
    TimedOut,
}

/// One connection to one broker.
pub struct Connection {
    stream: TcpStream,
    correlation: i32,
    client_id: String,
}

impl Connection {
    /// Connects to `host:port`.
    pub fn open(address: &str) -> Result<Connection> {
        let address: SocketAddr = address
            .parse()
            .with_context(|| format!("{address} is no address"))?;
        let stream = TcpStream::connect_timeout(&address, Duration::from_secs(3))?;
        stream.set_nodelay(true)?;
        let connection = Connection {
            stream,
            correlation: 0,
            client_id: "tests".to_owned(),
        };
        connection.set_timeout(RESPONSE_TIMEOUT)?;
        Ok(connection)
    }

    /// Sets the client ID of later requests.
    pub fn with_client_id(mut self, client_id: &str) -> Connection {
        client_id.clone_into(&mut self.client_id);
        self
    }

    /// Sets the response timeout.
    pub fn set_timeout(&self, timeout: Duration) -> Result<()> {
        Ok(self.stream.set_read_timeout(Some(timeout))?)
    }

    /// Sends raw bytes.
    pub fn send_bytes(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.stream.write_all(bytes)?)
    }

    /// Sends a request with header version 1 without waiting, and returns its correlation ID.
    pub fn send(&mut self, api: i16, version: i16, body: &[u8]) -> Result<i32> {
        self.correlation += 1;
        let mut header = Writer::new();
        header
            .i16(api)
            .i16(version)
            .i32(self.correlation)
            .string(&self.client_id);
        let size = i32::try_from(header.bytes().len() + body.len())?;
        let mut frame = size.to_be_bytes().to_vec();
        frame.extend_from_slice(header.bytes());
        frame.extend_from_slice(body);
        self.send_bytes(&frame)?;
        Ok(self.correlation)
    }

    /// The next frame, or why there is none.
    pub fn receive(&mut self) -> Result<RawResponse> {
        let mut length = [0; 4];
        match self.stream.read_exact(&mut length) {
            Ok(()) => {}
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                return Ok(RawResponse::TimedOut);
            }
            Err(_) => return Ok(RawResponse::Closed),
        }
        if let [0x15, 3, 3, 0] = length {
            let mut alert = [0; 3];
            self.stream.read_exact(&mut alert)?;
            return Ok(RawResponse::Alert(alert[2]));
        }
        let length = usize::try_from(i32::from_be_bytes(length))?;
        ensure!(length <= RESPONSE_BYTES_MAX, "an answer of {length} bytes");
        let mut frame = vec![0; length];
        self.stream.read_exact(&mut frame)?;
        Ok(RawResponse::Frame(frame))
    }

    /// Sends a request and returns the response body (header version 0).
    pub fn request(&mut self, api: i16, version: i16, body: &[u8]) -> Result<Vec<u8>> {
        let sent = self.send(api, version, body)?;
        match self.receive()? {
            RawResponse::Frame(frame) => {
                let mut reader = Reader::new(&frame);
                let correlation = reader.i32()?;
                ensure!(correlation == sent, "answer {correlation} to request {sent}");
                Ok(reader.rest().to_vec())
            }
            other => bail!("no answer to API {api} version {version}: {other:?}"),
        }
    }
}
