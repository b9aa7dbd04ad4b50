//! A TLS connection. rustls encrypts and decrypts records; this module moves them to and from the socket in large
//! chunks.
//!
//! Scratch buffers are thread-local, so an idle connection holds almost no memory.
//!
//! This module must not await between reading bytes from the socket and buffering them, or a cancelled read would lose
//! them.

use std::cell::RefCell;
use std::fmt;
use std::io::{self, BufRead, ErrorKind, IoSlice, Read, Write};

use bytes::BytesMut;
use rustix::net::{SendAncillaryBuffer, SendFlags};
use rustls::Connection;
use tokio::io::Interest;
use tokio::net::TcpStream;

/// The maximum payload of a TLS record, in bytes.
pub const RECORD_MAX: usize = 16 * 1024;
/// The maximum overhead of a TLS record.
const RECORD_OVERHEAD: usize = 256;
/// The maximum number of bytes processed at a time.
pub const CHUNK_MAX: usize = 4 * RECORD_MAX;
/// A buffer grows automatically up to this size. A large request's buffer is already allocated at its exact size.
const AUTO_GROW_MAX: usize = 20 * 1024;
/// The maximum size of one copy. From 4 KiB the C library uses another method, which is several times slower on some
/// processors.
const COPY_CHUNK_MAX: usize = 2 * 1024;
/// The size of rustls's buffer for undecrypted bytes after it shrinks on the next read.
const RUSTLS_BUFFER_BYTES: usize = 4 * 1024;

thread_local! {
    /// The scratch buffer for one chunk.
    static SCRATCH: RefCell<Vec<u8>> = RefCell::new(vec![0; CHUNK_MAX]);
}

/// Runs `work` with this thread's scratch buffer.
pub fn with_scratch_buffer<T>(work: impl FnOnce(&mut [u8]) -> T) -> T {
    SCRATCH.with_borrow_mut(|scratch| work(scratch))
}

/// A TLS connection whose handshake is complete.
#[doc(alias = "SslTransportLayer")]
pub struct TlsConnection {
    stream: TcpStream,
    tls: Connection,
    /// Decrypted bytes that did not fit into the caller's buffer.
    overflow: BytesMut,
    is_eof: bool,
    /// True if rustls holds a larger buffer than an idle connection needs.
    needs_shrink: bool,
}

impl TlsConnection {
    /// Wraps a connection after its handshake.
    pub fn new(stream: TcpStream, mut tls: Connection) -> TlsConnection {
        // No limit is needed: the writer encrypts a chunk only after the previous one is sent.
        tls.set_buffer_limit(None);
        TlsConnection {
            stream,
            tls,
            overflow: BytesMut::new(),
            is_eof: false,
            needs_shrink: true,
        }
    }

    /// Returns the underlying TCP stream.
    pub fn tcp(&self) -> &TcpStream {
        &self.stream
    }

    /// As [`super::socket::Socket::readable`].
    pub async fn readable(&self) -> io::Result<()> {
        if self.overflow.is_empty() && self.tls.wants_read() {
            self.stream.readable().await
        } else {
            Ok(())
        }
    }

    /// As [`super::socket::Socket::try_read_buf`].
    pub fn try_read_buf(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        if !self.overflow.is_empty() {
            return Ok(self.drain_overflow(buffer));
        }
        // The first request may have arrived with the handshake.
        let mut read = self.drain_plaintext(buffer)?;
        with_scratch_buffer(|scratch| {
            while read == 0 && !self.is_eof {
                let requested = spare_capacity(buffer).max(RECORD_MAX) + RECORD_OVERHEAD;
                let size = requested.min(scratch.len());
                match self.stream.try_read(&mut scratch[..size]) {
                    Ok(0) => self.is_eof = true,
                    Ok(received) => read = self.decrypt(&scratch[..received], buffer)?,
                    Err(error) => {
                        self.shrink();
                        return Err(error);
                    }
                }
            }
            Ok(read)
        })
    }

    /// As [`super::socket::Socket::peek`].
    pub async fn peek(&mut self, first: &mut [u8]) -> io::Result<usize> {
        while self.overflow.is_empty() {
            self.readable().await?;
            let mut received = BytesMut::with_capacity(first.len());
            match self.try_read_buf(&mut received) {
                Ok(0) => return Ok(0),
                Ok(_) => {
                    received.unsplit(std::mem::take(&mut self.overflow));
                    self.overflow = received;
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        let peeked = first.len().min(self.overflow.len());
        first[..peeked].copy_from_slice(&self.overflow[..peeked]);
        Ok(peeked)
    }

    fn drain_overflow(&mut self, buffer: &mut BytesMut) -> usize {
        let fitting = self.overflow.len().min(spare_capacity(buffer));
        buffer.extend_from_slice(&self.overflow[..fitting]);
        if fitting == self.overflow.len() {
            self.overflow = BytesMut::new()
        } else {
            drop(self.overflow.split_to(fitting))
        }
        fitting
    }

    /// Decrypts the received records. Returns the number of bytes added to `buffer`.
    fn decrypt(&mut self, mut received: &[u8], buffer: &mut BytesMut) -> io::Result<usize> {
        self.needs_shrink |= received.len() > RUSTLS_BUFFER_BYTES;
        let mut read = 0;
        while !received.is_empty() {
            if self.tls.read_tls(&mut received)? == 0 {
                // Ignore anything after the peer's close_notify.
                self.is_eof = true;
                break;
            }
            if let Err(error) = self.tls.process_new_packets() {
                // Send the alert to the peer, if it is still connected.
                let _ = self.try_send();
                return Err(io::Error::new(ErrorKind::InvalidData, error));
            }
            read += self.drain_plaintext(buffer)?;
        }
        if self.tls.wants_write() {
            // The peer requested a key update. Anything unsent goes out before the next response.
            let _ = self.try_send();
        }
        Ok(read)
    }

    fn drain_plaintext(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        let before = buffer.len();
        let mut reader = self.tls.reader();
        loop {
            let plaintext = match reader.fill_buf() {
                Ok([]) => {
                    self.is_eof = true;
                    break;
                }
                Ok(plaintext) => plaintext,
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            };
            let fitting = match buffer.len() + plaintext.len() {
                // Keep the order: append after the earlier overflow.
                _ if !self.overflow.is_empty() => 0,
                whole if whole <= AUTO_GROW_MAX => plaintext.len(),
                _ => plaintext.len().min(spare_capacity(buffer)),
            };
            for chunk in plaintext[..fitting].chunks(COPY_CHUNK_MAX) {
                buffer.extend_from_slice(chunk);
            }
            self.overflow.extend_from_slice(&plaintext[fitting..]);
            let size = plaintext.len();
            reader.consume(size);
        }
        Ok(buffer.len() - before)
    }

    /// Frees the memory that rustls held for fragmented records.
    fn shrink(&mut self) {
        if std::mem::take(&mut self.needs_shrink) {
            // Preparing for a read makes rustls shrink its buffer; the read itself returns nothing.
            let _ = self.tls.read_tls(&mut WouldBlockReader);
        }
    }

    /// Encrypts bytes into as few records as possible. [`Self::send`] sends them.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn encrypt(&mut self, chunks: &[IoSlice<'_>]) -> io::Result<()> {
        let size: usize = chunks.iter().map(|chunk| chunk.len()).sum();
        let short = chunks.iter().flat_map(|chunk| chunk.chunks(COPY_CHUNK_MAX));
        let short: Vec<IoSlice<'_>> = short.map(IoSlice::new).collect();
        match self.tls.writer().write_vectored(&short)? {
            written if written == size => Ok(()),
            _ => Err(ErrorKind::WriteZero.into()),
        }
    }

    /// Returns true if encrypted bytes are waiting to be sent.
    pub fn has_pending_writes(&self) -> bool {
        self.tls.wants_write()
    }

    /// Sends some encrypted bytes as soon as the socket is writable.
    ///
    /// # Errors
    /// Socket errors.
    pub async fn send(&mut self) -> io::Result<usize> {
        let stream = &self.stream;
        let tls = &mut self.tls;
        let send = || tls.write_tls(&mut RawSocket(stream));
        stream.async_io(Interest::WRITABLE, send).await
    }

    fn try_send(&mut self) -> io::Result<usize> {
        self.tls.write_tls(&mut RawSocket(&self.stream))
    }
}

impl Drop for TlsConnection {
    fn drop(&mut self) {
        // Lets the peer distinguish a clean close from a truncation.
        self.tls.send_close_notify();
        let _ = self.try_send();
    }
}

impl fmt::Debug for TlsConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsConnection")
            .field("stream", &self.stream)
            .finish_non_exhaustive()
    }
}

fn spare_capacity(buffer: &BytesMut) -> usize {
    buffer.capacity() - buffer.len()
}

/// Writes directly to the socket, bypassing tokio's readiness tracking.
struct RawSocket<'a>(&'a TcpStream);

impl Write for RawSocket<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, chunks: &[IoSlice<'_>]) -> io::Result<usize> {
        let mut no_ancillary = SendAncillaryBuffer::default();
        Ok(rustix::net::sendmsg(
            self.0,
            chunks,
            &mut no_ancillary,
            SendFlags::NOSIGNAL,
        )?)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A reader that always returns `WouldBlock`.
struct WouldBlockReader;

impl Read for WouldBlockReader {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(ErrorKind::WouldBlock.into())
    }
}

#[cfg(test)]
mod tests {
    use config::TlsVersion;
    use futures::FutureExt;

    use super::super::reader::{self, FrameReader};
    use super::super::socket::Socket;
    use super::super::testing::tls_pair;
    use super::*;

    fn frame(size: usize) -> Vec<u8> {
        let mut frame = u32::try_from(size).unwrap().to_be_bytes().to_vec();
        frame.extend((0..size).map(|at| ((at * 31) >> 3) as u8));
        frame
    }

    /// Sends bytes in records of `in_record` bytes.
    async fn send(tls_conn: &mut TlsConnection, bytes: &[u8], in_record: usize) {
        for record in bytes.chunks(in_record) {
            tls_conn.encrypt(&[IoSlice::new(record)]).unwrap();
            while tls_conn.has_pending_writes() {
                tls_conn.send().await.unwrap();
            }
        }
    }

    /// Reads the next frame, cancelling and restarting every wait.
    async fn next(frame_reader: &mut FrameReader, socket: &mut Socket) -> bytes::Bytes {
        loop {
            if let Some(frame) = frame_reader.take_frame().unwrap() {
                return frame;
            }
            match frame_reader.fill(socket).now_or_never() {
                Some(read) => assert_eq!(read.unwrap(), reader::ReadOutcome::Data),
                None => socket.tcp().readable().await.unwrap(),
            }
        }
    }

    #[tokio::test]
    async fn requests_are_reassembled_from_any_record_size() {
        for version in [TlsVersion::V1_2, TlsVersion::V1_3] {
            let (server, mut client) = tls_pair(version).await;
            let mut socket = Socket::Tls(Box::new(server));
            let mut frame_reader = FrameReader::new(1 << 20);
            // Sizes around the first read, a record, the shared buffer, the retained buffer and a chunk.
            let sizes = [
                1, 4092, 4093, 16_380, 16_381, 20_476, 20_477, 65_532, 65_533, 300_000,
            ];
            let frames: Vec<Vec<u8>> = sizes.into_iter().map(frame).collect();
            let all = frames.concat();
            let sent = tokio::spawn(async move {
                for in_record in [all.len(), 5000, RECORD_MAX, 16_383] {
                    send(&mut client, &all, in_record).await;
                }
                send(&mut client, &all[..20_000], 1).await;
                // Closing with unread data resets the connection and discards what was sent.
                let _ = client.try_read_buf(&mut BytesMut::with_capacity(1));
            });
            for _ in 0..4 {
                for sent in &frames {
                    assert_eq!(next(&mut frame_reader, &mut socket).await, sent[4..]);
                }
            }
            for sent in &frames[..3] {
                assert_eq!(next(&mut frame_reader, &mut socket).await, sent[4..]);
            }
            sent.await.unwrap();
            while frame_reader.fill(&mut socket).await.unwrap() == reader::ReadOutcome::Data {}
        }
    }

    /// Regression: a short record overtook the end of the preceding long record, which had not fit into the buffer.
    #[tokio::test]
    async fn bytes_stay_in_order_where_the_buffer_is_too_small() {
        let (mut server, mut client) = tls_pair(TlsVersion::V1_3).await;
        let sent = frame(RECORD_MAX + 96);
        for record in sent.chunks(RECORD_MAX) {
            client.encrypt(&[IoSlice::new(record)]).unwrap();
        }
        client.send().await.unwrap();
        let mut buffer = BytesMut::zeroed(5000);
        while buffer.len() < 5000 + sent.len() {
            buffer.reserve(1);
            server.readable().await.unwrap();
            match server.try_read_buf(&mut buffer) {
                Ok(received) => assert!(received > 0),
                Err(error) => assert_eq!(error.kind(), ErrorKind::WouldBlock),
            }
        }
        assert!(buffer[5000..] == sent);
    }

    #[tokio::test]
    async fn peek_does_not_consume_bytes() {
        let (mut server, mut client) = tls_pair(TlsVersion::V1_3).await;
        send(&mut client, b"a request", 100).await;
        let mut first = [0; 4];
        assert_eq!(server.peek(&mut first).await.unwrap(), 4);
        assert_eq!(&first, b"a re");
        let mut buffer = BytesMut::with_capacity(100);
        assert_eq!(server.try_read_buf(&mut buffer).unwrap(), 9);
        assert_eq!(&buffer[..], b"a request");
        assert!(server.overflow.is_empty());
    }
}
