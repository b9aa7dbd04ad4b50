//! Frames of the Kafka protocol as the simulated network carries them: whole, and without the length prefix.

use broker_network::sockets::response::{Response, ResponsePart};
use bytes::Bytes;
use wire::{ApiKey, ApiVersion, CorrelationId, Encoded, Reader, Request, RequestHeader};

/// The size of a frame's length.
const PREFIX_BYTES: usize = 4;

/// Encodes a client's request.
#[must_use]
pub fn request<R: Request>(version: i16, body: &R) -> Bytes {
    flatten(
        wire::frame::request(ApiVersion(version), CorrelationId(0), None, body)
            .expect("a request must fit its version"),
    )
}

/// Returns the frame of a message that has no file slices.
#[must_use]
pub fn flatten(encoded: Encoded) -> Bytes {
    read_response(&Response::new(encoded)).expect("the message is in memory")
}

/// Returns the frame of a response, or `None` if one of its files cannot be read.
#[must_use]
pub fn read_response(response: &Response) -> Option<Bytes> {
    let mut frame = Vec::with_capacity(response.parts().iter().map(ResponsePart::size).sum());
    for part in response.parts() {
        match part {
            ResponsePart::Bytes(bytes) => frame.extend_from_slice(bytes),
            ResponsePart::File(slice) => {
                let start = frame.len();
                frame.resize(start + slice.size, 0);
                slice
                    .file
                    .read_exact_at(&mut frame[start..], slice.position)
                    .ok()?;
            }
        }
    }
    Some(Bytes::from(frame).slice(PREFIX_BYTES..))
}

/// Splits a request into its header and its body.
#[must_use]
pub fn split_request(frame: Bytes) -> (RequestHeader, Reader) {
    let mut reader = Reader::new(frame);
    let header = RequestHeader::decode(&mut reader).expect("the network does not damage frames");
    (header, reader)
}

/// Returns the API of a request.
#[must_use]
pub fn api_of(frame: &Bytes) -> ApiKey {
    split_request(frame.clone()).0.api_key
}
