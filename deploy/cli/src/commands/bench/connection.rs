//! One blocking connection of the load generator: requests out on one thread, answers in on another.

use std::io::{self, IoSlice, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use wire::{ApiVersion, CorrelationId, Part, Request, frame};

use super::tls_stream;
use crate::address::Address;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::sasl_client::{self, AuthStep};

/// The largest answer that is read.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// A broker that says nothing for so long is not measured any more.
const IO_TIMEOUT: Duration = Duration::from_secs(30);

/// How long each address of a broker may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Makes connections for threads that belong to no runtime.
#[derive(Debug, Clone)]
pub struct Connector {
    conn_config: ConnectionConfig,
    runtime: Handle,
}

/// Where requests go out.
pub struct RequestWriter {
    out: Box<dyn Write + Send>,
    /// The same connection, to end it.
    stream: TcpStream,
}

/// Where answers come in, in order.
pub struct ResponseReader {
    stream: Box<dyn Read + Send>,
    /// The memory of the last answer, used again.
    buffer: Vec<u8>,
}

impl Connector {
    /// To brokers that are reached so. Inside a runtime only.
    pub fn new(conn_config: ConnectionConfig) -> Self {
        let runtime = Handle::current();
        Self { conn_config, runtime }
    }

    /// Connects. Outside of a runtime only.
    ///
    /// # Errors
    /// The machine's, and why there is no TLS or no login.
    pub fn connect(&self, address: &Address) -> io::Result<(RequestWriter, ResponseReader)> {
        let dialled = net::dial(&address.host, address.port, CONNECT_TIMEOUT);
        let stream = self.runtime.block_on(dialled)?.into_std()?;
        stream.set_nonblocking(false)?;
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;
        let (out, responses): (Box<dyn Write + Send>, Box<dyn Read + Send>) = match &self.conn_config.tls {
            None => (Box::new(stream.try_clone()?), Box::new(stream.try_clone()?)),
            Some(tls) => {
                let (out, responses) =
                    tls_stream::connect_split(stream.try_clone()?, address.tls_server_name(), tls)?;
                (Box::new(out), Box::new(responses))
            }
        };
        let mut requests = RequestWriter { out, stream };
        let mut responses = ResponseReader {
            stream: responses,
            buffer: Vec::new(),
        };
        self.authenticate(&mut requests, &mut responses)?;
        Ok((requests, responses))
    }

    /// Logs in once, where that is wanted: a load should be over before the login is.
    fn authenticate(&self, requests: &mut RequestWriter, responses: &mut ResponseReader) -> io::Result<()> {
        let Some(sasl) = &self.conn_config.sasl else {
            return Ok(());
        };
        requests.send(
            sasl_client::HANDSHAKE_VERSION,
            0,
            &sasl_client::handshake_request(sasl),
        )?;
        let (response, _) =
            responses.read_response::<SaslHandshakeRequest>(sasl_client::HANDSHAKE_VERSION)?;
        let started = self.runtime.block_on(sasl_client::start(sasl, &response));
        let mut auth = started.map_err(io::Error::other)?;
        loop {
            requests.send(sasl_client::AUTHENTICATE_VERSION, 0, &auth.next_request)?;
            let (response, _) =
                responses.read_response::<SaslAuthenticateRequest>(sasl_client::AUTHENTICATE_VERSION)?;
            match auth.on_response(&response).map_err(io::Error::other)? {
                AuthStep::Continue(next) => auth = next,
                AuthStep::Done(_) => return Ok(()),
            }
        }
    }
}

impl RequestWriter {
    /// Sends a request; the records in it are not copied.
    ///
    /// # Errors
    /// The machine's, and when the request cannot be written in this version.
    pub fn send<R: Request>(
        &mut self,
        version: ApiVersion,
        correlation_id: i32,
        request: &R,
    ) -> io::Result<()> {
        let encoded = frame::request(
            version,
            CorrelationId(correlation_id),
            Some("millrace-bench"),
            request,
        );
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

    /// Nothing more will be sent or read: whoever waits for an answer stops.
    pub fn close(&self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

impl ResponseReader {
    /// The next answer, to a request of type `R`. Give it back with [`ResponseReader::recycle`] where it is large.
    ///
    /// # Errors
    /// The machine's, and when the bytes are no such answer.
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

    /// The memory of an answer of which nothing is held any more.
    pub fn recycle(&mut self, frame: Bytes) {
        if frame.is_unique() {
            self.buffer = frame.into();
        }
    }
}
