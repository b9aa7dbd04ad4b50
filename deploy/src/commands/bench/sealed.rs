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
const SEALED_BYTES_MAX: usize = 256 << 10;
/// How many bytes are received before they are opened.
const RECEIVED_BYTES_MAX: usize = 256 << 10;

/// What goes out. Every write is sent at once.
pub struct Sealing {
    stream: TcpStream,
    state: Arc<Mutex<ClientConnection>>,
    /// What is sealed and not sent.
    sealed: Vec<u8>,
}

/// What comes in.
pub struct Opening {
    stream: TcpStream,
    state: Arc<Mutex<ClientConnection>>,
    received: Vec<u8>,
    /// What of it is not opened yet.
    left: std::ops::Range<usize>,
}

/// Shakes hands with the broker of this name.
///
/// # Errors
/// Why it is not trusted, or does not trust this client.
pub fn halves(mut stream: TcpStream, name: &str, tls: &Tls) -> io::Result<(Sealing, Opening)> {
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let mut state = ClientConnection::new(tls.client(), name).map_err(io::Error::other)?;
    while state.is_handshaking() {
        let shaken = state.complete_io(&mut stream);
        shaken.map_err(|error| io::Error::new(error.kind(), tls::describe_error(&error)))?;
    }
    state.set_buffer_limit(Some(SEALED_BYTES_MAX));
    let state = Arc::new(Mutex::new(state));
    let sealing = Sealing {
        stream: stream.try_clone()?,
        state: Arc::clone(&state),
        sealed: Vec::new(),
    };
    let opening = Opening {
        stream,
        state,
        received: vec![0; RECEIVED_BYTES_MAX],
        left: 0..0,
    };
    Ok((sealing, opening))
}

impl Write for Sealing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let mut state = self.state.lock();
        let taken = state.writer().write_vectored(slices)?;
        while state.wants_write() {
            state.write_tls(&mut self.sealed)?;
        }
        drop(state);
        self.stream.write_all(&self.sealed)?;
        self.sealed.clear();
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Opening {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            let mut state = self.state.lock();
            match state.reader().read(into) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                read => return read,
            }
            if self.left.is_empty() {
                drop(state);
                let count = self.stream.read(&mut self.received)?;
                if count == 0 {
                    return Err(ErrorKind::UnexpectedEof.into());
                }
                self.left = 0..count;
                continue;
            }
            let mut left = &self.received[self.left.clone()];
            self.left.start += state.read_tls(&mut left)?;
            let opened = state.process_new_packets();
            opened.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
    }
}
