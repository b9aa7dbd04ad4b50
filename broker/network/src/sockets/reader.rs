//! Reads frames from a socket. Memory grows with the bytes received, never with the announced length. A large request
//! is read only after memory for all of it is reserved.
//!
//! This module must not parse a frame, except to detect Produce.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::{Bytes, BytesMut};
use tokio::time::Sleep;
use wire::ApiKey;
use wire::frame::{self, BadLength};

use super::frame_buffers;
use super::memory_pool::{MemoryPool, PendingReservation, RequestClass, Reservation, SMALL_REQUEST_BYTES};
use super::socket::Socket;

/// The initial buffer size, enough for a small request. This much of a large frame must arrive before its announced
/// size is trusted and it gets its own buffer.
const INITIAL_READ_BYTES: usize = 4 * 1024;
/// The largest frame that uses the shared buffer. A default-sized producer batch fits, with its request overhead.
const SHARED_BUFFER_BYTES_MAX: usize = 20 * 1024;
/// An empty buffer larger than this is freed.
const RETAINED_BYTES_MAX: usize = 64 * 1024;
/// The minimum rate for a request whose memory others are waiting for.
const MIN_BYTES_PER_SECOND: u128 = 10_000;

/// The receiving half of a connection.
#[doc(alias = "NetworkReceive")]
pub struct FrameReader {
    buffer: BytesMut,
    frame_bytes_max: usize,
    /// The pool that requests reserve from. `None` for responses from other brokers, which this broker requested.
    memory_pool: Option<Arc<MemoryPool>>,
    /// The reservation for the first frame.
    reservation: Option<Reservation>,
    /// The first frame's place in the pool's queue.
    pending_reservation: Option<PendingReservation>,
    /// The deadline for progress on the first frame, and the bytes received toward it.
    progress: Option<ProgressWindow>,
}

struct ProgressWindow {
    window: Duration,
    deadline: Pin<Box<Sleep>>,
    received: usize,
}

impl ProgressWindow {
    fn new(time: Duration) -> ProgressWindow {
        ProgressWindow {
            window: time,
            deadline: Box::pin(tokio::time::sleep(time)),
            received: 0,
        }
    }

    fn meets_min_rate(&self) -> bool {
        MIN_BYTES_PER_SECOND * self.window.as_millis() < self.received as u128 * 1000
    }
}

/// The result of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOutcome {
    /// More bytes arrived, or memory was reserved for the buffered ones.
    Data,
    /// The peer will send nothing more.
    Eof,
}

/// A frame that owns its reservation.
struct ReservedFrame {
    frame: Bytes,
    _reservation: Reservation,
}

impl AsRef<[u8]> for ReservedFrame {
    fn as_ref(&self) -> &[u8] {
        &self.frame
    }
}

impl FrameReader {
    /// Creates a reader that accepts frames up to `frame_bytes_max`.
    pub fn new(frame_bytes_max: usize) -> FrameReader {
        FrameReader {
            buffer: BytesMut::new(),
            frame_bytes_max,
            memory_pool: None,
            reservation: None,
            pending_reservation: None,
            progress: None,
        }
    }

    /// Creates a reader for requests, which reserve memory from `pool`.
    pub fn with_pool(frame_bytes_max: usize, pool: Arc<MemoryPool>) -> FrameReader {
        FrameReader {
            memory_pool: Some(pool),
            ..FrameReader::new(frame_bytes_max)
        }
    }

    /// Changes the frame size limit and keeps the buffered bytes.
    pub fn with_frame_limit(self, frame_bytes_max: usize) -> FrameReader {
        FrameReader {
            frame_bytes_max,
            ..self
        }
    }

    /// Returns the next frame without its length prefix, if it is complete and has a reservation. The reservation lasts
    /// until the last slice of the frame is dropped.
    ///
    /// # Errors
    /// The announced length is invalid. The connection must be closed.
    pub fn take_frame(&mut self) -> Result<Option<Bytes>, BadLength> {
        let Some(size) = self.frame_size()? else {
            return Ok(None);
        };
        if self.buffer.len() < frame::PREFIX + size {
            return Ok(None);
        }
        if let Some(class) = self.needed_reservation(size) {
            let pool = if self.pending_reservation.is_none() {
                self.memory_pool.as_ref()
            } else {
                None
            };
            self.reservation = pool.and_then(|pool| pool.try_reserve(class));
            if self.reservation.is_none() {
                return Ok(None);
            }
        }
        if let (Some(_), Some(pool)) = (self.progress.take(), &self.memory_pool) {
            pool.record_progress();
        }
        let total = frame::PREFIX + size;
        let mut frame = if total == self.buffer.len() && total > RETAINED_BYTES_MAX {
            // A split would keep the whole buffer alive.
            std::mem::take(&mut self.buffer).freeze()
        } else {
            self.buffer.split_to(total).freeze()
        };
        if self.buffer.is_empty() && self.buffer.capacity() > RETAINED_BYTES_MAX {
            self.buffer = BytesMut::new();
        }
        let frame = frame.split_off(frame::PREFIX);
        Ok(Some(match self.reservation.take() {
            Some(pool) => Bytes::from_owner(ReservedFrame {
                frame,
                _reservation: pool,
            }),
            None => frame,
        }))
    }

    /// Returns true if the buffered bytes look like the start of a TLS handshake.
    pub fn begins_with_tls(&self) -> bool {
        self.buffer.starts_with(&[22, 3])
    }

    /// Returns true if no bytes are buffered.
    pub fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Returns true if a partially read request holds a reservation.
    pub fn holds_reservation(&self) -> bool {
        self.reservation.is_some()
    }

    /// Releases a pending reservation's place in the queue. The request queues again later.
    pub fn cancel_pending_reservation(&mut self) {
        self.pending_reservation = None;
    }

    fn frame_size(&self) -> Result<Option<usize>, BadLength> {
        let Some(prefix) = self.buffer.first_chunk::<{ frame::PREFIX }>() else {
            return Ok(None);
        };
        frame::length(*prefix, self.frame_bytes_max).map(Some)
    }

    /// Returns the reservation that the first frame still needs.
    fn needed_reservation(&self, size: usize) -> Option<RequestClass> {
        if self.memory_pool.is_none() || self.reservation.is_some() {
            return None;
        }
        let key = self.buffer.get(frame::PREFIX..)?.first_chunk::<2>()?;
        if i16::from_be_bytes(*key) == ApiKey::Produce as i16 {
            return Some(RequestClass::Produce(size));
        }
        (size > SMALL_REQUEST_BYTES).then_some(RequestClass::Other(size))
    }

    /// Reads the available bytes. Cancel-safe.
    ///
    /// # Errors
    /// Socket errors, or `TimedOut` if the peer sends a request too slowly while others wait for its memory.
    pub async fn fill(&mut self, socket: &mut Socket) -> io::Result<ReadOutcome> {
        loop {
            if let Ok(Some(size)) = self.frame_size()
                && reservation_threshold(size) <= self.buffer.len()
            {
                self.reserve_frame(size).await;
                if frame::PREFIX + size <= self.buffer.len() {
                    return Ok(ReadOutcome::Data);
                }
            }
            if self.buffer.is_empty() {
                socket.readable().await?;
            }
            let had_no_buffer = self.buffer.capacity() == 0;
            self.reserve();
            match socket.try_read_buf(&mut self.buffer) {
                Ok(0) => return Ok(ReadOutcome::Eof),
                Ok(received) => {
                    if let Some(progress) = &mut self.progress {
                        progress.received += received;
                    }
                    return Ok(ReadOutcome::Data);
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                    // tokio reports a new connection as readable before its peer has sent anything.
                    if had_no_buffer {
                        self.buffer = BytesMut::new();
                    }
                    self.readable(socket).await?;
                }
                Err(e) => return Err(e),
            }
        }
    }

    /// Waits for the first frame's reservation and allocates a buffer for the whole frame.
    async fn reserve_frame(&mut self, size: usize) {
        if let Some(class) = self.needed_reservation(size)
            && let Some(pool) = &self.memory_pool
        {
            let reservation = match self.pending_reservation.take() {
                None => pool.try_reserve(class),
                waiting => {
                    self.pending_reservation = waiting;
                    None
                }
            };
            let reservation = match reservation {
                Some(reservation) => reservation,
                None => {
                    self.pending_reservation
                        .get_or_insert_with(|| pool.reserve(class))
                        .await
                }
            };
            self.pending_reservation = None;
            self.reservation = Some(reservation);
        }
        let total = frame::PREFIX + size;
        if self.buffer.len() < total && self.buffer.capacity() < total {
            let mut exact = frame_buffers::allocate(total);
            exact.extend_from_slice(&self.buffer);
            self.buffer = exact;
        }
    }

    async fn readable(&mut self, socket: &Socket) -> io::Result<()> {
        let (Some(reservation), Some(pool)) = (&self.reservation, &self.memory_pool) else {
            return socket.readable().await;
        };
        loop {
            let progress = self
                .progress
                .get_or_insert_with(|| ProgressWindow::new(pool.stall_timeout()));
            tokio::select! {
                biased;
                readable = socket.readable() => return readable,
                () = progress.deadline.as_mut() => {}
            }
            if !progress.meets_min_rate() && reservation.has_waiters() {
                pool.record_stall();
                let reason = "the client sends its request too slowly while other requests wait for memory";
                return Err(io::Error::new(io::ErrorKind::TimedOut, reason));
            }
            self.progress = None;
        }
    }

    /// Grows the buffer. A large frame's buffer is already big enough.
    fn reserve(&mut self) {
        let buffered = self.buffer.len();
        // A peer that stops after a few bytes must not get a second buffer.
        if buffered < INITIAL_READ_BYTES / 2 && self.buffer.capacity() >= INITIAL_READ_BYTES {
            return;
        }
        let needed = match self.frame_size() {
            Ok(Some(size)) => reservation_threshold(size).saturating_sub(buffered).max(1),
            _ => INITIAL_READ_BYTES,
        };
        if self.buffer.capacity() - buffered < needed {
            self.buffer.reserve(needed.max(INITIAL_READ_BYTES));
        }
    }
}

/// Returns the number of bytes that must arrive before a frame of this size gets a reservation.
fn reservation_threshold(size: usize) -> usize {
    match frame::PREFIX + size {
        total if total <= SHARED_BUFFER_BYTES_MAX => total,
        _ => INITIAL_READ_BYTES,
    }
}

impl fmt::Debug for FrameReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FrameReader")
            .field("held", &self.buffer.len())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::FutureExt;
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const KIB: usize = 1024;
    const REQUEST: usize = 300 * KIB;

    /// Both ends of a connection.
    async fn connection() -> (TcpStream, Socket) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, Socket::Plain(listener.accept().await.unwrap().0))
    }

    fn memory_pool(kib: usize) -> Arc<MemoryPool> {
        let timeout = Duration::from_millis(10);
        Arc::new(MemoryPool::with_stall_timeout(
            Some((kib * KIB) as i64),
            None,
            timeout,
        ))
    }

    /// Returns a frame that starts with this API's key.
    fn request(api: ApiKey, size: usize) -> Vec<u8> {
        let mut frame = (size as u32).to_be_bytes().to_vec();
        frame.extend((api as i16).to_be_bytes());
        frame.resize(frame::PREFIX + size, 7);
        frame
    }

    async fn next(frame_reader: &mut FrameReader, stream: &mut Socket) -> io::Result<Bytes> {
        loop {
            if let Some(frame) = frame_reader.take_frame().unwrap() {
                return Ok(frame);
            }
            if frame_reader.fill(stream).await? == ReadOutcome::Eof {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    #[tokio::test]
    async fn a_silent_connection_has_no_buffer() {
        let (_client, mut stream) = connection().await;
        let mut frame_reader = FrameReader::new(REQUEST);

        assert!(frame_reader.fill(&mut stream).now_or_never().is_none());
        assert_eq!(frame_reader.buffer.capacity(), 0);
    }

    #[tokio::test]
    async fn the_first_bytes_of_a_request_do_not_grow_the_buffer() {
        for sent in [2, 6] {
            let (mut client, mut stream) = connection().await;
            let frame = request(ApiKey::Metadata, 16 * KIB);
            client.write_all(&frame[..sent]).await.unwrap();
            let mut frame_reader = FrameReader::new(REQUEST);
            frame_reader.fill(&mut stream).await.unwrap();

            assert!(frame_reader.fill(&mut stream).now_or_never().is_none());
            assert_eq!(frame_reader.buffer.capacity(), INITIAL_READ_BYTES);

            client.write_all(&frame[sent..]).await.unwrap();
            let received = next(&mut frame_reader, &mut stream).await.unwrap();
            assert_eq!(received, frame[frame::PREFIX..]);
        }
    }

    #[tokio::test]
    async fn all_requests_are_read_without_exceeding_the_pool() {
        // Half of the pool is for Produce, which fits three requests.
        let pool = memory_pool(2000);
        let buffered = Arc::new(AtomicUsize::new(0));
        let mut connections = Vec::new();
        for _ in 0..20 {
            let (mut client, mut stream) = connection().await;
            tokio::spawn(async move {
                for part in request(ApiKey::Produce, REQUEST).chunks(10 * KIB) {
                    client.write_all(part).await.unwrap();
                    tokio::task::yield_now().await;
                }
                std::future::pending::<()>().await;
            });
            let mut frame_reader = FrameReader::with_pool(REQUEST, Arc::clone(&pool));
            let buffered = Arc::clone(&buffered);
            connections.push(tokio::spawn(async move {
                let frame = next(&mut frame_reader, &mut stream).await.unwrap();
                let now = buffered.fetch_add(1, Ordering::SeqCst) + 1;
                for _ in 0..5 {
                    tokio::task::yield_now().await;
                }
                buffered.fetch_sub(1, Ordering::SeqCst);
                assert_eq!(frame.len(), REQUEST);
                now
            }));
        }
        for connection in connections {
            assert!(connection.await.unwrap() <= 3);
        }
    }

    #[tokio::test]
    async fn stalled_request_times_out_when_others_wait_for_memory() {
        let pool = memory_pool(700);
        let (mut unresponsive, mut unresponsive_stream) = connection().await;
        unresponsive
            .write_all(&request(ApiKey::Produce, REQUEST)[..50 * KIB])
            .await
            .unwrap();
        let mut first = FrameReader::with_pool(REQUEST, Arc::clone(&pool));
        while first.reservation.is_none() {
            first.fill(&mut unresponsive_stream).await.unwrap();
        }
        let (mut client, mut stream) = connection().await;
        client.write_all(&request(ApiKey::Heartbeat, 100)).await.unwrap();
        tokio::spawn(async move {
            client
                .write_all(&request(ApiKey::Produce, REQUEST))
                .await
                .unwrap();
            std::future::pending::<()>().await;
        });
        let mut second = FrameReader::with_pool(REQUEST, pool);
        assert_eq!(
            next(&mut second, &mut stream).await.unwrap().len(),
            100,
            "small ones wait for nobody"
        );

        let waits = tokio::spawn(async move { next(&mut second, &mut stream).await.unwrap().len() });
        let lost = next(&mut first, &mut unresponsive_stream).await.unwrap_err();
        assert_eq!(lost.kind(), io::ErrorKind::TimedOut);
        drop(first);
        assert_eq!(waits.await.unwrap(), REQUEST);
    }

    #[tokio::test]
    async fn frame_holds_its_reservation_until_its_last_slice_drops() {
        let pool = memory_pool(700);
        let (mut client, mut stream) = connection().await;
        client
            .write_all(&request(ApiKey::Produce, 100 * KIB))
            .await
            .unwrap();
        let mut frame_reader = FrameReader::with_pool(REQUEST, Arc::clone(&pool));
        let part = next(&mut frame_reader, &mut stream).await.unwrap().slice(5..9);
        assert!(pool.try_reserve(RequestClass::Produce(REQUEST)).is_none());
        drop(part);
        assert!(pool.try_reserve(RequestClass::Produce(REQUEST)).is_some());
    }
}
