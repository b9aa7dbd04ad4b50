//! A connection by TLS. rustls seals and opens records; here they are carried to and from the socket in large pieces.
//!
//! What is only needed while bytes pass belongs to the thread: a quiet connection keeps next to nothing. Must not: wait
//! between taking bytes from the socket and having them in a buffer, or a reader that is dropped would lose them.

use std::cell::RefCell;
use std::fmt;
use std::io::{self, BufRead, ErrorKind, IoSlice, Read, Write};

use bytes::BytesMut;
use rustix::net::{SendAncillaryBuffer, SendFlags};
use rustls::Connection;
use tokio::io::Interest;
use tokio::net::TcpStream;

/// What a record holds at most, in bytes.
pub const RECORD_MAX: usize = 16 * 1024;
/// What a record has around that at most.
const RECORD_OVERHEAD: usize = 256;
/// What passes in one piece.
pub const CHUNK_MAX: usize = 4 * RECORD_MAX;
/// A buffer grows by itself for bytes that are here, up to this size: that of a large request was made for it alone.
const AUTO_GROW_MAX: usize = 20 * 1024;
/// As much is copied at once. The C library copies from 4 KiB on in another way, which takes some processors several times as long.
const COPY_CHUNK_MAX: usize = 2 * 1024;
/// What rustls keeps for bytes that it has not opened yet, when it is asked to read again.
const RUSTLS_BUFFER_BYTES: usize = 4 * 1024;

thread_local! {
    /// Where a piece is put together or taken apart.
    static BENCH: RefCell<Vec<u8>> = RefCell::new(vec![0; CHUNK_MAX]);
}

/// Lends the thread's place for a piece.
pub fn with_scratch_buffer<T>(work: impl FnOnce(&mut [u8]) -> T) -> T {
    BENCH.with_borrow_mut(|scratch| work(scratch))
}

/// A connection whose ends have shown who they are.
#[doc(alias = "SslTransportLayer")]
pub struct TlsConnection {
    stream: TcpStream,
    tls: Connection,
    /// Bytes that were opened and had no place in the buffer of whoever read.
    overflow: BytesMut,
    /// The other end has sent all that it will.
    is_eof: bool,
    /// rustls holds more than it needs while nothing comes.
    needs_shrink: bool,
}

impl TlsConnection {
    /// Goes on where the handshake ended.
    pub fn new(stream: TcpStream, mut tls: Connection) -> TlsConnection {
        // Whoever writes seals a piece at a time, and the next when that has left.
        tls.set_buffer_limit(None);
        TlsConnection {
            stream,
            tls,
            overflow: BytesMut::new(),
            is_eof: false,
            needs_shrink: true,
        }
    }

    /// The socket below.
    pub fn tcp(&self) -> &TcpStream {
        &self.stream
    }

    /// As [`super::socket::Socket::readable`].
    pub async fn readable(&self) -> io::Result<()> {
        match self.overflow.is_empty() && self.tls.wants_read() {
            true => self.stream.readable().await,
            false => Ok(()),
        }
    }

    /// As [`super::socket::Socket::try_read_buf`].
    pub fn try_read_buf(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        if !self.overflow.is_empty() {
            return Ok(self.drain_overflow(buffer));
        }
        // The handshake may have brought the first request with it.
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
        match fitting == self.overflow.len() {
            true => self.overflow = BytesMut::new(),
            false => drop(self.overflow.split_to(fitting)),
        }
        fitting
    }

    /// Opens the records that came. Returns how many bytes the buffer has gained.
    fn decrypt(&mut self, mut received: &[u8], buffer: &mut BytesMut) -> io::Result<usize> {
        self.needs_shrink |= RUSTLS_BUFFER_BYTES < received.len();
        let mut read = 0;
        while !received.is_empty() {
            if self.tls.read_tls(&mut received)? == 0 {
                // Nothing counts behind the other end's last word.
                self.is_eof = true;
                break;
            }
            if let Err(error) = self.tls.process_new_packets() {
                // The other end is told why, if it still listens.
                let _ = self.try_send();
                return Err(io::Error::new(ErrorKind::InvalidData, error));
            }
            read += self.drain_plaintext(buffer)?;
        }
        if self.tls.wants_write() {
            // New keys were asked for. What does not leave now goes before the next answer.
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
                // They stand behind what had no place before.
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

    /// Gives back what rustls held for records that came in pieces.
    fn shrink(&mut self) {
        if std::mem::take(&mut self.needs_shrink) {
            // It makes room for the next read, and less than it has; nothing is there to read.
            let _ = self.tls.read_tls(&mut WouldBlockReader);
        }
    }

    /// Seals bytes, gathered into as few records as can be. They leave by [`Self::send`].
    ///
    /// # Errors
    /// When the connection has failed.
    pub fn encrypt(&mut self, chunks: &[IoSlice<'_>]) -> io::Result<()> {
        let size: usize = chunks.iter().map(|chunk| chunk.len()).sum();
        let short = chunks.iter().flat_map(|chunk| chunk.chunks(COPY_CHUNK_MAX));
        let short: Vec<IoSlice<'_>> = short.map(IoSlice::new).collect();
        match self.tls.writer().write_vectored(&short)? {
            written if written == size => Ok(()),
            _ => Err(ErrorKind::WriteZero.into()),
        }
    }

    /// Whether sealed bytes have not left yet.
    pub fn has_pending_writes(&self) -> bool {
        self.tls.wants_write()
    }

    /// Sends some of what is sealed, as soon as the socket takes something.
    ///
    /// # Errors
    /// The socket's.
    pub async fn send(&mut self) -> io::Result<usize> {
        let (stream, tls) = (&self.stream, &mut self.tls);
        let send = || tls.write_tls(&mut RawSocket(stream));
        stream.async_io(Interest::WRITABLE, send).await
    }

    fn try_send(&mut self) -> io::Result<usize> {
        self.tls.write_tls(&mut RawSocket(&self.stream))
    }
}

impl Drop for TlsConnection {
    fn drop(&mut self) {
        // So that the other end can tell the end from a cut.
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

/// The socket without tokio, which knows when it takes something.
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

/// Has nothing to read.
struct WouldBlockReader;

impl Read for WouldBlockReader {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(ErrorKind::WouldBlock.into())
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use metadata::config::TlsVersion;

    use super::super::reader::{self, FrameReader};
    use super::super::socket::Socket;
    use super::super::testing::tls_pair;
    use super::*;

    fn frame(size: usize) -> Vec<u8> {
        let mut frame = u32::try_from(size).unwrap().to_be_bytes().to_vec();
        frame.extend((0..size).map(|at| ((at * 31) >> 3) as u8));
        frame
    }

    /// Sends bytes in records that hold so many each.
    async fn send(written: &mut TlsConnection, bytes: &[u8], in_record: usize) {
        for record in bytes.chunks(in_record) {
            written.encrypt(&[IoSlice::new(record)]).unwrap();
            while written.has_pending_writes() {
                written.send().await.unwrap();
            }
        }
    }

    /// The next frame; every wait for it is begun, dropped and begun anew.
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
            let (mut socket, mut frame_reader) = (Socket::Tls(Box::new(server)), FrameReader::new(1 << 20));
            // Around the first read, a record, what is read at once, a buffer that is kept, and a piece.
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
                // What is left unread when a connection is closed takes back what was sent over it.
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

    /// A short record was put in front of the end of the long one before it, for which the buffer had no place.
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
                Ok(received) => assert!(0 < received),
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
