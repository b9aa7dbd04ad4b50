//! Reads frames from a socket. Memory grows with the bytes that came, never with the bytes that were announced; a large
//! request is read when there is room for all of it.
//!
//! Must not: look into a frame, except for whether it is a Produce.

use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::time::Sleep;
use wire::ApiKey;
use wire::frame::{self, BadLength};

use super::room::{Room, SMALL_OTHER, Taken, Waiting, Wish};
use super::socket::Socket;

/// What is reserved for a connection that has just begun to speak, in bytes: a small request fits. So much of a large
/// frame must have come before its announced size is believed, and is copied into a buffer of its own.
const FIRST_READ: usize = 4 * 1024;
/// Frames up to this size are not large: a batch as producers send it by default fits, with what is around it.
const SHARED_MAX: usize = 20 * 1024;
/// A buffer that is larger than this is given back when it is empty.
const KEPT_MAX: usize = 64 * 1024;
/// What must come each second of a request for whose room others wait, in bytes.
const PACE: u128 = 10_000;

/// The receiving half of a connection.
pub struct Inbox {
    buffer: BytesMut,
    frame_bytes_max: usize,
    /// Where requests need room; answers of other brokers were asked for.
    room: Option<Arc<Room>>,
    /// Room for the frame at the head.
    taken: Option<Taken>,
    /// The turn of the frame at the head.
    waiting: Option<Waiting>,
    /// The time within which a part of the frame at the head must come, and how many bytes of it came.
    pace: Option<Pace>,
}

struct Pace {
    time: Duration,
    end: Pin<Box<Sleep>>,
    came: usize,
}

impl Pace {
    fn begin(time: Duration) -> Pace {
        Pace {
            time,
            end: Box::pin(tokio::time::sleep(time)),
            came: 0,
        }
    }

    fn is_kept(&self) -> bool {
        PACE * self.time.as_millis() < self.came as u128 * 1000
    }
}

/// What reading brought.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Read {
    /// More bytes, or room for those that are here.
    Some,
    /// The peer will send nothing more.
    End,
}

/// A frame and its room.
struct Held {
    frame: Bytes,
    _room: Taken,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.frame
    }
}

impl Inbox {
    /// An empty inbox that accepts frames up to a size.
    pub fn new(frame_bytes_max: usize) -> Inbox {
        Inbox {
            buffer: BytesMut::new(),
            frame_bytes_max,
            room: None,
            taken: None,
            waiting: None,
            pace: None,
        }
    }

    /// An empty inbox for requests, which need room.
    pub fn of_requests(frame_bytes_max: usize, room: Arc<Room>) -> Inbox {
        Inbox {
            room: Some(room),
            ..Inbox::new(frame_bytes_max)
        }
    }

    /// The same with what has come so far, for frames up to another size.
    pub fn accepting(self, frame_bytes_max: usize) -> Inbox {
        Inbox {
            frame_bytes_max,
            ..self
        }
    }

    /// The next whole frame without its prefix, if it is here and has room. It holds that as long as a part of it is
    /// alive.
    ///
    /// # Errors
    /// When a length is announced that no frame has: the connection must be closed.
    pub fn take_frame(&mut self) -> Result<Option<Bytes>, BadLength> {
        let Some(size) = self.announced()? else {
            return Ok(None);
        };
        if self.buffer.len() < frame::PREFIX + size {
            return Ok(None);
        }
        if let Some(wish) = self.wish(size) {
            let room = self.room.as_ref().filter(|_| self.waiting.is_none());
            self.taken = room.and_then(|room| room.try_take(wish));
            if self.taken.is_none() {
                return Ok(None);
            }
        }
        if let (Some(_), Some(room)) = (self.pace.take(), &self.room) {
            room.gained_patience();
        }
        let whole = frame::PREFIX + size;
        let mut frame = if whole == self.buffer.len() && KEPT_MAX < whole {
            // What is split off keeps all of the buffer alive.
            std::mem::take(&mut self.buffer).freeze()
        } else {
            self.buffer.split_to(whole).freeze()
        };
        if self.buffer.is_empty() && KEPT_MAX < self.buffer.capacity() {
            self.buffer = BytesMut::new();
        }
        let frame = frame.split_off(frame::PREFIX);
        Ok(Some(match self.taken.take() {
            Some(room) => Bytes::from_owner(Held { frame, _room: room }),
            None => frame,
        }))
    }

    /// Whether what is here, and is no frame, is how a client begins to speak TLS.
    pub fn begins_with_tls(&self) -> bool {
        self.buffer.starts_with(&[22, 3])
    }

    /// Whether nothing has come that was not taken.
    pub fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Whether a request that has begun holds room.
    pub fn has_room(&self) -> bool {
        self.taken.is_some()
    }

    /// Gives up the turn of a request that waits for room; it will wait anew.
    pub fn leave_the_queue(&mut self) {
        self.waiting = None;
    }

    fn announced(&self) -> Result<Option<usize>, BadLength> {
        let Some(prefix) = self.buffer.first_chunk::<{ frame::PREFIX }>() else {
            return Ok(None);
        };
        frame::length(*prefix, self.frame_bytes_max).map(Some)
    }

    /// What room the frame at the head still needs, given its size.
    fn wish(&self, size: usize) -> Option<Wish> {
        if self.room.is_none() || self.taken.is_some() {
            return None;
        }
        let key = self.buffer.get(frame::PREFIX..)?.first_chunk::<2>()?;
        if i16::from_be_bytes(*key) == ApiKey::Produce as i16 {
            return Some(Wish::Produce(size));
        }
        (SMALL_OTHER < size).then_some(Wish::Other(size))
    }

    /// Reads what the socket has. May be dropped while it waits: nothing is lost.
    ///
    /// # Errors
    /// The socket's; `TimedOut` when the peer is too slow with a request for whose room others wait.
    pub async fn fill(&mut self, socket: &mut Socket) -> io::Result<Read> {
        loop {
            if let Ok(Some(size)) = self.announced()
                && believed_after(size) <= self.buffer.len()
            {
                self.make_room(size).await;
                if frame::PREFIX + size <= self.buffer.len() {
                    return Ok(Read::Some);
                }
            }
            if self.buffer.is_empty() {
                socket.readable().await?;
            }
            self.reserve();
            match socket.try_read_buf(&mut self.buffer) {
                Ok(0) => return Ok(Read::End),
                Ok(came) => {
                    if let Some(pace) = &mut self.pace {
                        pace.came += came;
                    }
                    return Ok(Read::Some);
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => self.readable(socket).await?,
                Err(e) => return Err(e),
            }
        }
    }

    /// Waits for the turn of the frame at the head, and makes a buffer for all of it.
    async fn make_room(&mut self, size: usize) {
        if let Some(wish) = self.wish(size)
            && let Some(room) = &self.room
        {
            let taken = match self.waiting.take() {
                None => room.try_take(wish),
                waiting => {
                    self.waiting = waiting;
                    None
                }
            };
            let taken = match taken {
                Some(taken) => taken,
                None => self.waiting.get_or_insert_with(|| room.take(wish)).await,
            };
            self.waiting = None;
            self.taken = Some(taken);
        }
        let whole = frame::PREFIX + size;
        if self.buffer.len() < whole && self.buffer.capacity() < whole {
            let mut exact = BytesMut::with_capacity(whole);
            exact.extend_from_slice(&self.buffer);
            self.buffer = exact;
        }
    }

    async fn readable(&mut self, socket: &Socket) -> io::Result<()> {
        let (Some(taken), Some(room)) = (&self.taken, &self.room) else {
            return socket.readable().await;
        };
        loop {
            let pace = self.pace.get_or_insert_with(|| Pace::begin(room.patience()));
            tokio::select! {
                biased;
                readable = socket.readable() => return readable,
                () = pace.end.as_mut() => {}
            }
            if !pace.is_kept() && taken.is_wanted() {
                room.lost_patience();
                let why = "others wait for the room of a request that does not come";
                return Err(io::Error::new(io::ErrorKind::TimedOut, why));
            }
            self.pace = None;
        }
    }

    /// Makes room in the buffer. That of a large frame has enough.
    fn reserve(&mut self) {
        let held = self.buffer.len();
        let wanted = match self.announced() {
            Ok(Some(size)) => believed_after(size).saturating_sub(held).max(1),
            _ => FIRST_READ,
        };
        if self.buffer.capacity() - held < wanted {
            self.buffer.reserve(wanted.max(FIRST_READ));
        }
    }
}

/// How much must be here before a frame of this size gets room.
fn believed_after(size: usize) -> usize {
    match frame::PREFIX + size {
        whole if whole <= SHARED_MAX => whole,
        _ => FIRST_READ,
    }
}

impl fmt::Debug for Inbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inbox")
            .field("held", &self.buffer.len())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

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

    fn room(kib: usize) -> Arc<Room> {
        let patience = Duration::from_millis(10);
        Arc::new(Room::with_patience(Some((kib * KIB) as i64), None, patience))
    }

    /// A frame that begins as a request to this API does.
    fn request(api: ApiKey, size: usize) -> Vec<u8> {
        let mut frame = (size as u32).to_be_bytes().to_vec();
        frame.extend((api as i16).to_be_bytes());
        frame.resize(frame::PREFIX + size, 7);
        frame
    }

    async fn next(inbox: &mut Inbox, stream: &mut Socket) -> io::Result<Bytes> {
        loop {
            if let Some(frame) = inbox.take_frame().unwrap() {
                return Ok(frame);
            }
            if inbox.fill(stream).await? == Read::End {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    #[tokio::test]
    async fn all_requests_come_and_never_more_at_a_time_than_there_is_room_for() {
        // Half of it is for Produce: three of them.
        let room = room(2000);
        let held = Arc::new(AtomicUsize::new(0));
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
            let (mut inbox, held) = (Inbox::of_requests(REQUEST, Arc::clone(&room)), Arc::clone(&held));
            connections.push(tokio::spawn(async move {
                let frame = next(&mut inbox, &mut stream).await.unwrap();
                let now = held.fetch_add(1, Ordering::SeqCst) + 1;
                for _ in 0..5 {
                    tokio::task::yield_now().await;
                }
                held.fetch_sub(1, Ordering::SeqCst);
                assert_eq!(frame.len(), REQUEST);
                now
            }));
        }
        for connection in connections {
            assert!(connection.await.unwrap() <= 3);
        }
    }

    #[tokio::test]
    async fn a_request_that_does_not_go_on_loses_its_room_to_those_that_wait() {
        let room = room(700);
        let (mut silent, mut silent_stream) = connection().await;
        silent
            .write_all(&request(ApiKey::Produce, REQUEST)[..50 * KIB])
            .await
            .unwrap();
        let mut first = Inbox::of_requests(REQUEST, Arc::clone(&room));
        while first.taken.is_none() {
            first.fill(&mut silent_stream).await.unwrap();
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
        let mut second = Inbox::of_requests(REQUEST, room);
        assert_eq!(
            next(&mut second, &mut stream).await.unwrap().len(),
            100,
            "small ones wait for nobody"
        );

        let waits = tokio::spawn(async move { next(&mut second, &mut stream).await.unwrap().len() });
        let lost = next(&mut first, &mut silent_stream).await.unwrap_err();
        assert_eq!(lost.kind(), io::ErrorKind::TimedOut);
        drop(first);
        assert_eq!(waits.await.unwrap(), REQUEST);
    }

    #[tokio::test]
    async fn a_frame_that_was_taken_keeps_its_room_until_its_last_part_is_gone() {
        let room = room(700);
        let (mut client, mut stream) = connection().await;
        client
            .write_all(&request(ApiKey::Produce, 100 * KIB))
            .await
            .unwrap();
        let mut inbox = Inbox::of_requests(REQUEST, Arc::clone(&room));
        let part = next(&mut inbox, &mut stream).await.unwrap().slice(5..9);
        assert!(room.try_take(Wish::Produce(REQUEST)).is_none());
        drop(part);
        assert!(room.try_take(Wish::Produce(REQUEST)).is_some());
    }
}
