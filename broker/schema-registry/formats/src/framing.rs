//! How a record names its schema: a zero byte and a 32-bit ID before the data, or a header with the ID or the GUID.

use std::fmt;
use std::str::FromStr;

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordPart {
    Key,
    Value,
}

impl RecordPart {
    /// Returns the word that ends the name of a topic's subject.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// Returns this part of a record.
    pub fn select<T>(self, key: T, value: T) -> T {
        match self {
            Self::Key => key,
            Self::Value => value,
        }
    }

    /// Returns the name of the header that can take the place of the prefix.
    const fn header(self) -> &'static [u8] {
        match self {
            Self::Key => b"__key_schema_id",
            Self::Value => b"__value_schema_id",
        }
    }
}

/// Identifies a schema in every context.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Guid(pub u128);

impl fmt::Display for Guid {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", self.0);
        write!(
            out,
            "{}-{}-{}-{}-{}",
            &hex[..8],
            &hex[8..12],
            &hex[12..16],
            &hex[16..20],
            &hex[20..]
        )
    }
}

impl FromStr for Guid {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u128::from_str_radix(&text.replace('-', ""), 16).map(Guid)
    }
}

/// The schema that a record names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    Id(i32),
    Guid(Guid),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => id.fmt(out),
            Self::Guid(guid) => guid.fmt(out),
        }
    }
}

/// A key or a value that names a schema.
#[derive(Clone, Copy, Debug)]
pub struct Framed<'a> {
    pub id: SchemaId,
    /// The rest of the header, where Protobuf has its message indexes. Without a header, they start `data`.
    pub(crate) header_rest: Option<&'a [u8]>,
    pub(crate) data: &'a [u8],
}

impl<'a> Framed<'a> {
    /// Finds the schema of a record's key or value. `headers` are the record's, as names and values.
    #[inline]
    pub fn find(
        part: RecordPart,
        payload: &'a [u8],
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Option<Self> {
        let header = headers.filter(|(name, _)| *name == part.header()).last();
        Self::parse(payload, header.and_then(|(_, value)| value))
    }

    /// Reads the schema of a key or a value. `header` is the value of the record's last header for that part.
    #[inline]
    pub fn parse(payload: &'a [u8], header: Option<&'a [u8]>) -> Option<Self> {
        let (id, rest) = match header.unwrap_or(payload).split_first()? {
            (0, rest) => {
                let (id, rest) = rest.split_first_chunk()?;
                // IDs start at 1. Small integers, which are common keys, start with more zeros.
                (
                    SchemaId::Id(Some(i32::from_be_bytes(*id)).filter(|id| *id > 0)?),
                    rest,
                )
            }
            (1, rest) => {
                let (guid, rest) = rest.split_first_chunk()?;
                (SchemaId::Guid(Guid(u128::from_be_bytes(*guid))), rest)
            }
            _ => return None,
        };
        Some(Self {
            id,
            header_rest: header.map(|_| rest),
            data: if header.is_some() { payload } else { rest },
        })
    }
}

/// Returns the bytes that precede the data of a schema.
pub fn prefix(id: i32) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes()].concat()
}

/// Takes a zigzag-encoded integer, as Avro and Protobuf's message indexes have them.
pub(crate) fn read_zigzag(input: &mut &[u8]) -> Result<i64, String> {
    let mut bits = 0_u64;
    for shift in (0..64).step_by(7) {
        let byte = input.split_off_first().ok_or("the data ends inside a number")?;
        bits |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed());
        }
    }
    Err("a number has more than 64 bits".to_owned())
}

pub(crate) fn write_zigzag(value: i64, out: &mut Vec<u8>) {
    let mut bits = ((value << 1) ^ (value >> 63)).cast_unsigned();
    while bits >= 0x80 {
        out.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    out.push(bits as u8);
}
