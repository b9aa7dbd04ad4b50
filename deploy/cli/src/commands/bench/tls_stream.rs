//! A blocking connection by TLS in two halves: one thread seals and sends while another receives and opens.
//!
//! The state of the connection is shared. It is held only while bytes are sealed or opened, never while the socket is waited
//! for, so that neither half waits for the other end of the other.

use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::ClientConnection;
use rustls::pki_types::ServerName;
use tls::Tls;

/// How many bytes are sealed before they are sent.
const ENCRYPT_BYTES_MAX: usize = 256 << 10;
/// How many bytes are received before they are opened.
const RECEIVED_BYTES_MAX: usize = 256 << 10;

/// What goes out. Every write is sent at once.
pub struct TlsWriter {
    stream: TcpStream,
    state: Arc<Mutex<ClientConnection>>,
    /// What is sealed and not sent.
    ciphertext: Vec<u8>,
}

/// What comes in.
pub struct TlsReader {
    stream: TcpStream,
    state: Arc<Mutex<ClientConnection>>,
    received: Vec<u8>,
    /// What of it is not opened yet.
    pending: std::ops::Range<usize>,
}

/// Shakes hands with the broker of this name.
///
/// # Errors
/// Why it is not trusted, or does not trust this client.
pub fn connect_split(mut stream: TcpStream, name: &str, tls: &Tls) -> io::Result<(TlsWriter, TlsReader)> {
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let mut state = ClientConnection::new(tls.client(), name).map_err(io::Error::other)?;
    while state.is_handshaking() {
        let handshake = state.complete_io(&mut stream);
        handshake.map_err(|error| io::Error::new(error.kind(), tls::describe_error(&error)))?;
    }
    state.set_buffer_limit(Some(ENCRYPT_BYTES_MAX));
    let state = Arc::new(Mutex::new(state));
    let writer = TlsWriter {
        stream: stream.try_clone()?,
        state: Arc::clone(&state),
        ciphertext: Vec::new(),
    };
    let reader = TlsReader {
        stream,
        state,
        received: vec![0; RECEIVED_BYTES_MAX],
        pending: 0..0,
    };
    Ok((writer, reader))
}

impl Write for TlsWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let mut state = self.state.lock();
        let taken = state.writer().write_vectored(slices)?;
        while state.wants_write() {
            state.write_tls(&mut self.ciphertext)?;
        }
        drop(state);
        self.stream.write_all(&self.ciphertext)?;
        self.ciphertext.clear();
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for TlsReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            let mut state = self.state.lock();
            match state.reader().read(into) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                read => return read,
            }
            if self.pending.is_empty() {
                drop(state);
                let count = self.stream.read(&mut self.received)?;
                if count == 0 {
                    return Err(ErrorKind::UnexpectedEof.into());
                }
                self.pending = 0..count;
                continue;
            }
            let mut pending = &self.received[self.pending.clone()];
            self.pending.start += state.read_tls(&mut pending)?;
            let decrypted = state.process_new_packets();
            decrypted.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
    }
}
