//! Traits that every generated message implements. They cover encoding only, not what a message means.

use std::fmt;

use crate::api::{ApiKey, ApiVersion};
use crate::reader::{DecodeError, Reader};
use crate::writer::Writer;

/// A request or a response body.
#[doc(alias = "ApiMessage")]
pub trait Message: Sized + Default + Clone + PartialEq + fmt::Debug + Send + Sync {
    /// The name, for errors and logs.
    const NAME: &'static str;

    /// Decodes a body and leaves any trailing bytes unread.
    ///
    /// # Errors
    /// The API has no such version, or the bytes are malformed.
    fn decode(version: ApiVersion, reader: &mut Reader) -> Result<Self, DecodeError>;

    /// Encodes the body. An invalid null, an oversized string or an unknown version is reported later by
    /// [`Writer::finish`].
    fn encode(&self, version: ApiVersion, writer: &mut Writer);

    /// Returns the throttle time field, which most responses have.
    fn throttle_time_ms_mut(&mut self) -> Option<&mut i32> {
        None
    }
}

/// A request body, tied to its API key and response type.
pub trait Request: Message {
    /// The API.
    const KEY: ApiKey;
    /// The matching response type.
    type Response: Message;
}
