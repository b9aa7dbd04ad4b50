//! The records of a batch while it is being decompressed: memory follows the codec's blocks, whatever the batch holds.
//!
//! Must not: check more than what [`super::RecordIter`] checks of the same bytes.

use super::error::BatchError;
use super::record::{Cursor, Record, record};
use crate::codec::{Codec, CodecError, Unfolding};
use crate::varint;

/// What is known of a record when it was read over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outline {
    /// Counted from the batch's base timestamp, in ms.
    pub timestamp_delta: i64,
    /// Counted from the batch's base offset.
    pub offset_delta: i32,
    /// How long the key is, where there is one.
    pub key_size: Option<usize>,
}

/// Is shown bytes as they are decompressed.
type Watcher<'a> = &'a mut dyn FnMut(&[u8]);

/// The records of a batch in order, as many as its header says. Fewer, broken ones, or bytes behind the last one give an
/// error, after which it ends.
pub struct RecordStream<'a> {
    pieces: Pieces<'a>,
    index: usize,
    count: usize,
    done: bool,
    record_size_max: usize,
}

impl<'a> RecordStream<'a> {
    pub(super) fn new(codec: Codec, stored: &'a [u8], count: i32, budget: usize) -> RecordStream<'a> {
        RecordStream {
            pieces: Pieces::new(codec, stored, budget),
            index: 0,
            count: usize::try_from(count).unwrap_or(0),
            done: false,
            record_size_max: usize::MAX,
        }
    }

    /// No more than this is decompressed to give one record.
    #[must_use]
    pub fn with_records_up_to(mut self, size: usize) -> RecordStream<'a> {
        self.record_size_max = size;
        self
    }

    /// Shows all decompressed bytes to `watcher` too, in order, before their records are given.
    #[must_use]
    pub fn watched_by(mut self, watcher: Watcher<'a>) -> RecordStream<'a> {
        if self.pieces.unfolding.is_none() {
            watcher(self.pieces.stored);
        }
        self.pieces.watcher = Some(watcher);
        self
    }

    /// The next record, without its contents: a large one takes no memory.
    pub fn next_outline(&mut self) -> Option<Result<Outline, BatchError>> {
        if !self.goes_on() {
            return self.end();
        }
        let here = self.pieces.here();
        let mut whole = Cursor { bytes: here };
        let outline = match record(&mut whole) {
            Ok(record) => {
                let size = here.len() - whole.bytes.len();
                let outline = Outline::of(&record);
                self.pieces.pass(size);
                Ok(outline)
            }
            // It may go on in the next piece.
            Err(_) => Crossing::read(&mut self.pieces),
        };
        Some(self.numbered(outline))
    }

    /// The next record. Memory follows the largest one.
    pub fn next_record(&mut self) -> Option<Result<Record<'_>, BatchError>> {
        self.next_stored().map(|next| next.map(|(record, _)| record))
    }

    /// The same with all its bytes.
    pub fn next_stored(&mut self) -> Option<Result<(Record<'_>, &[u8]), BatchError>> {
        if !self.goes_on() {
            return self.end();
        }
        let gathered = self.pieces.gather(self.record_size_max);
        let index = self.index;
        self.index += 1;
        self.done = true;
        let size = match gathered {
            Ok(size) => size,
            Err(flaw) => return Some(Err(flaw.of(index))),
        };
        let bytes = self.pieces.take(size);
        let record = record(&mut Cursor { bytes }).map_err(|what| BatchError::Record { index, what });
        self.done = record.is_err();
        Some(record.map(|record| (record, bytes)))
    }

    fn goes_on(&self) -> bool {
        !self.done && self.index < self.count
    }

    /// Behind the last record there must be nothing.
    fn end<T>(&mut self) -> Option<Result<T, BatchError>> {
        if std::mem::replace(&mut self.done, true) {
            return None;
        }
        match self.pieces.more() {
            Ok(()) => {
                let trailing = self.pieces.here().len();
                (trailing > 0).then_some(Err(BatchError::TrailingBytes(trailing)))
            }
            Err(error) => Some(Err(error.into())),
        }
    }

    fn numbered<T>(&mut self, read: Result<T, Flaw>) -> Result<T, BatchError> {
        let index = self.index;
        self.index += 1;
        self.done = read.is_err();
        read.map_err(|flaw| flaw.of(index))
    }
}

impl Outline {
    fn of(record: &Record<'_>) -> Outline {
        Outline {
            timestamp_delta: record.timestamp_delta,
            offset_delta: record.offset_delta,
            key_size: record.key.map(<[u8]>::len),
        }
    }
}

/// Why a record cannot be read.
enum Flaw {
    Codec(CodecError),
    Record(&'static str),
    TooLarge { size: usize, limit: usize },
}

impl Flaw {
    fn of(self, index: usize) -> BatchError {
        match self {
            Flaw::Codec(error) => error.into(),
            Flaw::Record(what) => BatchError::Record { index, what },
            Flaw::TooLarge { size, limit } => BatchError::RecordTooLarge { size, limit },
        }
    }
}

impl From<CodecError> for Flaw {
    fn from(error: CodecError) -> Flaw {
        Flaw::Codec(error)
    }
}

const BEYOND: &str = "it goes beyond the end";

/// What was decompressed and not read yet. Without a codec all of it is there at once, and is not copied.
struct Pieces<'a> {
    stored: &'a [u8],
    /// Absent without a codec.
    unfolding: Option<Unfolding<'a>>,
    piece: Vec<u8>,
    /// How much of the piece was read.
    at: usize,
    watcher: Option<Watcher<'a>>,
}

impl<'a> Pieces<'a> {
    fn new(codec: Codec, stored: &'a [u8], budget: usize) -> Pieces<'a> {
        let unfolding = (codec != Codec::None).then(|| Unfolding::new(codec, stored, budget));
        Pieces {
            stored,
            unfolding,
            piece: Vec::new(),
            at: 0,
            watcher: None,
        }
    }

    fn here(&self) -> &[u8] {
        match self.unfolding {
            None => self.stored,
            Some(_) => &self.piece[self.at..],
        }
    }

    /// Goes over bytes that are here.
    fn pass(&mut self, size: usize) {
        match self.unfolding {
            None => self.stored = &self.stored[size..],
            Some(_) => self.at += size,
        }
    }

    /// Makes sure that something is here, unless this is the end.
    fn more(&mut self) -> Result<(), CodecError> {
        if self.here().is_empty() {
            self.piece.clear();
            self.at = 0;
            self.append()?;
        }
        Ok(())
    }

    fn append(&mut self) -> Result<(), CodecError> {
        let Some(unfolding) = &mut self.unfolding else {
            return Ok(());
        };
        let before = self.piece.len();
        unfolding.append_next(&mut self.piece)?;
        if let Some(watcher) = &mut self.watcher {
            watcher(&self.piece[before..]);
        }
        Ok(())
    }

    /// Makes sure that all of the next record is here; its size, the field that says so included.
    fn gather(&mut self, limit: usize) -> Result<usize, Flaw> {
        loop {
            let here = self.here();
            let size = match varint::read_i32(here) {
                Ok((size, field)) => {
                    let size = usize::try_from(size).map_err(|_| Flaw::Record("a negative size"))?;
                    field + size
                }
                Err(varint::BadVarint::Truncated) => here.len() + 1,
                Err(varint::BadVarint::TooWide) => return Err(Flaw::Record("a broken varint")),
            };
            if size <= here.len() {
                return Ok(size);
            }
            if limit < size && self.unfolding.is_some() {
                return Err(Flaw::TooLarge { size, limit });
            }
            let held = here.len();
            self.piece.drain(..self.at);
            self.at = 0;
            self.append()?;
            if self.here().len() == held {
                return Err(Flaw::Record(BEYOND));
            }
        }
    }

    /// Takes bytes that are here.
    fn take(&mut self, size: usize) -> &[u8] {
        match self.unfolding {
            None => {
                let (taken, rest) = self.stored.split_at(size);
                self.stored = rest;
                taken
            }
            Some(_) => {
                self.at += size;
                &self.piece[self.at - size..self.at]
            }
        }
    }
}

/// A record that is not in one piece: its contents are gone over, and only their sizes are looked at.
struct Crossing<'p, 'a> {
    pieces: &'p mut Pieces<'a>,
    /// What is left of the record, as its size says.
    left: usize,
}

impl<'p, 'a> Crossing<'p, 'a> {
    fn read(pieces: &'p mut Pieces<'a>) -> Result<Outline, Flaw> {
        // No field that says the size is longer than this.
        let mut record = Crossing { pieces, left: 5 };
        let size = record.varint()?;
        record.left = usize::try_from(size).map_err(|_| Flaw::Record("a negative size"))?;
        record.skip(1)?;
        let timestamp_delta = record.varlong()?;
        let offset_delta = record.varint()?;
        let key_size = record.skip_nullable()?;
        record.skip_nullable()?;
        let headers = usize::try_from(record.varint()?);
        for _ in 0..headers.map_err(|_| Flaw::Record("a negative number of headers"))? {
            let key = record.skip_nullable()?;
            key.ok_or(Flaw::Record("a header without a key"))?;
            record.skip_nullable()?;
        }
        if 0 < record.left {
            return Err(Flaw::Record("bytes behind its last field"));
        }
        Ok(Outline {
            timestamp_delta,
            offset_delta,
            key_size,
        })
    }

    fn skip(&mut self, size: usize) -> Result<(), Flaw> {
        self.left = self.left.checked_sub(size).ok_or(Flaw::Record(BEYOND))?;
        let mut size = size;
        while 0 < size {
            self.pieces.more()?;
            let step = size.min(self.pieces.here().len());
            if step == 0 {
                return Err(Flaw::Record(BEYOND));
            }
            self.pieces.pass(step);
            size -= step;
        }
        Ok(())
    }

    fn skip_nullable(&mut self) -> Result<Option<usize>, Flaw> {
        let Ok(size) = usize::try_from(self.varint()?) else {
            return Ok(None);
        };
        self.skip(size)?;
        Ok(Some(size))
    }

    fn varint(&mut self) -> Result<i32, Flaw> {
        let (bytes, size) = self.varint_bytes()?;
        let (value, _) = varint::read_i32(&bytes[..size]).map_err(|_| Flaw::Record("a broken varint"))?;
        Ok(value)
    }

    fn varlong(&mut self) -> Result<i64, Flaw> {
        let (bytes, size) = self.varint_bytes()?;
        let (value, _) = varint::read_i64(&bytes[..size]).map_err(|_| Flaw::Record("a broken varint"))?;
        Ok(value)
    }

    /// The bytes up to the first one that ends a varint; ten at most.
    fn varint_bytes(&mut self) -> Result<([u8; 10], usize), Flaw> {
        let mut bytes = [0; 10];
        for (at, byte) in bytes.iter_mut().enumerate() {
            self.pieces.more()?;
            *byte = *self.pieces.here().first().ok_or(Flaw::Record(BEYOND))?;
            self.skip(1)?;
            if *byte < 0x80 {
                return Ok((bytes, at + 1));
            }
        }
        Err(Flaw::Record("a broken varint"))
    }
}
