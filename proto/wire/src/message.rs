//! What every generated message can do. Says nothing of what a message is for.

use std::fmt;

use crate::api::{ApiKey, ApiVersion};
use crate::reader::{DecodeError, Reader};
use crate::writer::Writer;

/// A request or a response body.
#[doc(alias = "ApiMessage")]
pub trait Message: Sized + Default + Clone + PartialEq + fmt::Debug {
    /// The name, for errors and logs.
    const NAME: &'static str;

    /// Reads a body; bytes behind it stay unread.
    ///
    /// # Errors
    /// When the version is not one of the API's, or when the bytes are not such a message.
    fn decode(version: ApiVersion, reader: &mut Reader) -> Result<Self, DecodeError>;

    /// Writes the body. What cannot be written (a null where none may be, a string that is too long, an unknown version)
    /// comes out as the error of [`Writer::finish`].
    fn encode(&self, version: ApiVersion, writer: &mut Writer);

    /// Where a response says for how long its client is to ask nothing more; most have it.
    fn throttle_time_ms_mut(&mut self) -> Option<&mut i32> {
        None
    }
}

/// A request body; knows its API and its response.
pub trait Request: Message {
    /// The API.
    const KEY: ApiKey;
    /// What answers it.
    type Response: Message;
}
