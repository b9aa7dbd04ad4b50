//! A blocking TLS connection split in two halves: one thread encrypts and sends while another receives and decrypts.
//!
//! The halves share the TLS state. They lock it only to encrypt or decrypt, never while waiting for the socket, so that
//! neither half blocks the other.

use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::Connection;

/// The maximum number of bytes encrypted per send.
const ENCRYPT_BYTES_MAX: usize = 256 << 10;
/// The maximum number of bytes received before they are decrypted.
const RECEIVED_BYTES_MAX: usize = 256 << 10;

/// The sending half. Every write is sent immediately.
pub struct TlsWriter {
    stream: TcpStream,
    state: Arc<Mutex<Connection>>,
    /// Encrypted bytes that are not sent yet.
    ciphertext: Vec<u8>,
}

/// The receiving half.
pub struct TlsReader {
    stream: TcpStream,
    state: Arc<Mutex<Connection>>,
    received: Vec<u8>,
    /// The range of `received` that is not decrypted yet.
    pending: std::ops::Range<usize>,
}

/// Splits a connection whose handshake is complete.
///
/// # Errors
/// The socket cannot be cloned.
pub fn split(stream: TcpStream, mut state: Connection) -> io::Result<(TlsWriter, TlsReader)> {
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
