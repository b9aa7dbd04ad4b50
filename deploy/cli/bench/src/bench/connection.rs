//! A blocking connection of the load generator. One thread sends requests while another reads responses.

use std::io::{self, IoSlice, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use cli_client::connection_config::ConnectionConfig;
use cli_io::address::Address;
use connection::{Connection, RESPONSE_BYTES_MAX, StreamTransport};
use net::Stream;
use tokio::runtime::Handle;
use wire::{ApiVersion, CorrelationId, Part, Request, frame};

use super::tls_stream;

const CLIENT_ID: &str = "millrace-bench";

/// The benchmark fails if a broker is unresponsive for this long.
const IO_TIMEOUT: Duration = Duration::from_secs(30);

/// Opens connections for threads outside the async runtime.
#[derive(Debug, Clone)]
pub struct Connector {
    conn_config: ConnectionConfig,
    runtime: Handle,
}

/// The sending half of a connection.
pub struct RequestWriter {
    out: Box<dyn Write + Send>,
    /// A handle to the same socket, for closing it.
    stream: TcpStream,
}

/// The receiving half of a connection. Responses arrive in order.
pub struct ResponseReader {
    stream: Box<dyn Read + Send>,
    /// The buffer of the previous response, kept for reuse.
    buffer: Vec<u8>,
}

impl Connector {
    /// Creates a connector. Must be called inside a runtime.
    pub fn new(conn_config: ConnectionConfig) -> Self {
        let runtime = Handle::current();
        Self { conn_config, runtime }
    }

    /// Connects to a broker. Must be called outside a runtime.
    ///
    /// # Errors
    /// I/O, TLS and authentication errors.
    pub fn connect(&self, address: &Address) -> io::Result<(RequestWriter, ResponseReader)> {
        let (stream, tls) = self.runtime.block_on(self.handshake(address))?.into_parts();
        let stream = stream.into_std()?;
        stream.set_nonblocking(false)?;
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;
        let (out, responses): (Box<dyn Write + Send>, Box<dyn Read + Send>) = match tls {
            None => (Box::new(stream.try_clone()?), Box::new(stream.try_clone()?)),
            Some(tls) => {
                let (out, responses) = tls_stream::split(stream.try_clone()?, tls)?;
                (Box::new(out), Box::new(responses))
            }
        };
        let requests = RequestWriter { out, stream };
        let responses = ResponseReader {
            stream: responses,
            buffer: Vec::new(),
        };
        Ok((requests, responses))
    }

    /// Connects, with TLS and SASL as configured. There is no re-authentication: a load should end before the session
    /// expires.
    async fn handshake(&self, address: &Address) -> io::Result<Stream> {
        let timeout = IO_TIMEOUT;
        let stream = self
            .conn_config
            .dial(address, timeout)
            .await
            .map_err(io::Error::other)?;
        let mut connection = Connection::new(StreamTransport { stream, timeout }, CLIENT_ID);
        if let Some(sasl) = &self.conn_config.sasl {
            let authenticated = connection.authenticate(sasl, &address.host).await;
            authenticated.map_err(io::Error::other)?;
        }
        Ok(connection.transport.stream)
    }
}

impl RequestWriter {
    /// Sends a request without copying its records.
    ///
    /// # Errors
    /// I/O errors, or the request cannot be encoded in this version.
    pub fn send<R: Request>(
        &mut self,
        version: ApiVersion,
        correlation_id: i32,
        request: &R,
    ) -> io::Result<()> {
        let encoded = frame::request(version, CorrelationId(correlation_id), Some(CLIENT_ID), request);
        let parts = encoded.map_err(io::Error::other)?.into_parts();
        let bytes = parts.iter().filter_map(|part| match part {
            Part::Bytes(bytes) => Some(IoSlice::new(bytes)),
            Part::Slot { .. } => None,
        });
        let mut slices: Vec<IoSlice<'_>> = bytes.collect();
        let mut left = slices.as_mut_slice();
        while !left.is_empty() {
            let written = self.out.write_vectored(left)?;
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            IoSlice::advance_slices(&mut left, written);
        }
        Ok(())
    }

    /// Shuts the socket down in both directions, which unblocks the reader.
    pub fn close(&self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

impl ResponseReader {
    /// Reads the next response, to a request of type `R`. Pass a large frame to [`ResponseReader::recycle`] afterwards.
    ///
    /// # Errors
    /// I/O errors, or the response cannot be decoded.
    pub fn read_response<R: Request>(&mut self, version: ApiVersion) -> io::Result<(R::Response, Bytes)> {
        let mut prefix = [0; frame::PREFIX];
        self.stream.read_exact(&mut prefix)?;
        let size = frame::length(prefix, RESPONSE_BYTES_MAX).map_err(io::Error::other)?;
        let mut body = std::mem::take(&mut self.buffer);
        body.clear();
        let read = (&mut self.stream).take(size as u64).read_to_end(&mut body)?;
        if read < size {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let frame = Bytes::from(body);
        let (_, response) = frame::parse_response::<R>(version, frame.clone()).map_err(io::Error::other)?;
        Ok((response, frame))
    }

    /// Keeps a response's buffer for reuse if nothing else references it.
    pub fn recycle(&mut self, frame: Bytes) {
        if frame.is_unique() {
            self.buffer = frame.into();
        }
    }
}
