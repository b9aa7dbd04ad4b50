//! The `identity` object.
//!
//! ```text
//! "MRID": store ID, 16 bytes | cluster ID, a list of UTF-8 bytes | founding ID, the same
//! ```

use bytes::{Buf, BufMut, Bytes};
use ids::Uuid;

use super::frame::{self, Decoded, FormatError, get_list, put_list};

const MAGIC: &[u8; 4] = b"MRID";

/// The owner of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreIdentity {
    pub store_id: Uuid,
    pub cluster_id: String,
    /// Distinguishes clusters that are configured with the same `cluster.id`.
    pub founding_id: String,
}

impl StoreIdentity {
    /// More than the object ever has.
    pub const BYTES_MAX: u64 = 64 * 1024;

    /// Encodes the object.
    pub fn encode(&self) -> Bytes {
        frame::encode(MAGIC, |out| {
            out.put_u128(self.store_id.0);
            for text in [&self.cluster_id, &self.founding_id] {
                put_list(out, text.as_bytes(), |byte, out| out.push(*byte));
            }
        })
    }

    /// Decodes the object.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        frame::decode(MAGIC, bytes, |body| {
            Ok(Self {
                store_id: Uuid(body.try_get_u128()?),
                cluster_id: get_text(body)?,
                founding_id: get_text(body)?,
            })
        })
    }
}

fn get_text(body: &mut &[u8]) -> Decoded<String> {
    String::from_utf8(get_list(body, |body| Ok(body.try_get_u8()?))?).map_err(|_| FormatError::Damaged)
}
