//! The format of a backup file. All numbers are big-endian, and both checksums are CRC-32C.
//!
//! ```text
//! preamble  magic (8) | version u32 | size of the body u64 | checksum of these 20 bytes u32
//! body      cluster ID | founding ID | release | time i64 | next offset i64 | last term u64 | count u64 | records
//! trailer   checksum of the body u32
//! ```
//!
//! A string or a record is a u32 length and that many bytes. The preamble must stay the same in every version, so that
//! a reader can distinguish a newer file from a damaged one.
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

use bytes::{Buf, BufMut, Bytes};
use ids::{MetadataOffset, Term};

use super::{Backup, BackupError};
use metadata::snapshot::SnapshotHeader;

/// As in PNG, the first byte and the line endings reveal a transfer in text mode.
const MAGIC: &[u8; 8] = b"\x89MRB\r\n\x1a\n";
const VERSION: u32 = 1;
const CHECKSUM_BYTES: usize = 4;
/// The number of bytes that identify a file and give its size.
pub const PREAMBLE_BYTES: usize = 24;

const COMPRESSION_MAGICS: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "gzip"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\xfd7zXZ", "xz"),
    (b"BZh", "bzip2"),
    (b"PK\x03\x04", "zip"),
];

/// The start of the magic number after a conversion of line endings, to UTF-8, and to UTF-16.
const TEXT_MODE_MAGICS: [&[u8]; 6] = [
    b"\x89MRB\n\x1a",
    b"\x89MRB\r\r",
    b"\x89MRB\r\n\x1a\r",
    b"\xef\xbf\xbdMRB",
    b"\xc2\x89MRB",
    b"M\0R\0B\0",
];

const MALFORMED: BackupError = BackupError::Damaged("its contents are malformed");

impl Backup {
    /// Returns the bytes of the file.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut file = vec![0; PREAMBLE_BYTES];
        for text in [&self.cluster_id, &self.founding_id, &self.release] {
            put_field(&mut file, text.as_bytes());
        }
        file.put_i64(self.created_ms);
        file.put_i64(self.position.next_offset.0);
        file.put_u64(self.position.last_term.0);
        file.put_u64(self.records.len() as u64);
        for record in &self.records {
            put_field(&mut file, record);
        }
        seal(file, VERSION)
    }

    /// Verifies and decodes a file. The records share its memory.
    ///
    /// # Errors
    /// [`BackupError`].
    pub fn decode(file: &Bytes) -> Result<Backup, BackupError> {
        let found = file.len() as u64;
        let expected = file_size_bytes(file)?;
        if found < expected {
            return Err(BackupError::Truncated { found, expected });
        }
        if expected < found {
            return Err(BackupError::Damaged("it is longer than its header states"));
        }
        if !has_valid_checksum(&file[PREAMBLE_BYTES..]) {
            return Err(BackupError::Damaged("its checksum does not match"));
        }
        decode_body(file.slice(PREAMBLE_BYTES..file.len().saturating_sub(CHECKSUM_BYTES))).ok_or(MALFORMED)
    }
}

/// Returns the size that a backup must have, given at least its first [`PREAMBLE_BYTES`]. A caller can thus reject a
/// wrong file without reading all of it.
///
/// # Errors
/// [`BackupError`].
pub fn file_size_bytes(start: &[u8]) -> Result<u64, BackupError> {
    if start.is_empty() {
        return Err(BackupError::Empty);
    }
    if !start.starts_with(MAGIC) && !MAGIC.starts_with(start) {
        return Err(identify_other_file(start));
    }
    let preamble = start.get(..PREAMBLE_BYTES).ok_or(BackupError::Truncated {
        found: start.len() as u64,
        expected: PREAMBLE_BYTES as u64,
    })?;
    if !has_valid_checksum(preamble) {
        return Err(BackupError::Damaged("the checksum of its header does not match"));
    }
    let mut fields = &preamble[MAGIC.len()..];
    match fields.get_u32() {
        VERSION => (fields.get_u64())
            .checked_add((PREAMBLE_BYTES + CHECKSUM_BYTES) as u64)
            .ok_or(MALFORMED),
        version => Err(BackupError::UnknownVersion(version)),
    }
}

/// Completes a file that consists of space for the preamble, and the body.
pub(super) fn seal(mut file: Vec<u8>, version: u32) -> Bytes {
    let mut preamble = MAGIC.to_vec();
    preamble.put_u32(version);
    preamble.put_u64(file[PREAMBLE_BYTES..].len() as u64);
    preamble.put_u32(crc32c::crc32c(&preamble));
    file[..PREAMBLE_BYTES].copy_from_slice(&preamble);
    file.put_u32(crc32c::crc32c(&file[PREAMBLE_BYTES..]));
    file.into()
}

fn identify_other_file(start: &[u8]) -> BackupError {
    if let Some((_, name)) = COMPRESSION_MAGICS
        .iter()
        .find(|(magic, _)| start.starts_with(magic))
    {
        return BackupError::Compressed(name);
    }
    let start = &start[..start.len().min(PREAMBLE_BYTES)];
    let contains = |magic: &&[u8]| start.windows(magic.len()).any(|window| window == *magic);
    if TEXT_MODE_MAGICS.iter().any(contains) {
        return BackupError::CopiedAsText;
    }
    let matching = MAGIC.iter().zip(start).filter(|(ours, theirs)| ours == theirs);
    if matching.count().saturating_add(1) == MAGIC.len() {
        BackupError::Damaged("its first bytes were changed")
    } else {
        BackupError::NotABackup
    }
}

/// Returns true if the bytes end with the checksum of the rest.
fn has_valid_checksum(bytes: &[u8]) -> bool {
    bytes
        .split_last_chunk()
        .is_some_and(|(rest, checksum)| crc32c::crc32c(rest) == u32::from_be_bytes(*checksum))
}

fn put_field(file: &mut Vec<u8>, bytes: &[u8]) {
    file.put_u32(u32::try_from(bytes.len()).expect("a field must be smaller than a gRPC message"));
    file.put_slice(bytes);
}

fn decode_body(mut body: Bytes) -> Option<Backup> {
    let mut text = || String::from_utf8(take_field(&mut body)?.to_vec()).ok();
    let cluster_id = text()?;
    let founding_id = text()?;
    let release = text()?;
    let created_ms = body.try_get_i64().ok()?;
    let position = SnapshotHeader {
        next_offset: MetadataOffset(body.try_get_i64().ok()?),
        last_term: Term(body.try_get_u64().ok()?),
    };
    // The count reserves no memory: the list grows only with records that are present.
    let mut records = Vec::new();
    for _ in 0..body.try_get_u64().ok()? {
        records.push(take_field(&mut body)?);
    }
    let is_valid = body.is_empty() && !cluster_id.is_empty() && position.next_offset.0 >= 0;
    is_valid.then_some(Backup {
        cluster_id,
        founding_id,
        release,
        created_ms,
        position,
        records,
    })
}

fn take_field(body: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(body.try_get_u32().ok()?).ok()?;
    (length <= body.len()).then(|| body.split_to(length))
}
