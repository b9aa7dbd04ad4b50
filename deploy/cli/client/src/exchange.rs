//! A request and its response without their types, so that the connection's code is compiled once for all APIs.

use bytes::Bytes;
use wire::{ApiKey, ApiVersion, CorrelationId, DecodeError, EncodeError, Encoded, Request, frame};

/// A request, and the place for its response.
pub trait Exchange: Send + Sync {
    fn api(&self) -> ApiKey;

    fn encode_request(&self, version: ApiVersion, id: CorrelationId) -> Result<Encoded, EncodeError>;

    /// Decodes and keeps the response, and returns its correlation ID.
    fn decode_response(&mut self, version: ApiVersion, frame: Bytes) -> Result<CorrelationId, DecodeError>;
}

/// The exchange of one API.
pub struct TypedExchange<'a, R: Request> {
    request: &'a R,
    response: Option<R::Response>,
}

impl<'a, R: Request> TypedExchange<'a, R> {
    /// Creates an exchange that has no response yet.
    pub fn new(request: &'a R) -> Self {
        Self {
            request,
            response: None,
        }
    }

    /// Returns the response of an exchange that has succeeded.
    pub fn into_response(self) -> R::Response {
        self.response
            .expect("a successful exchange has decoded its response")
    }
}

impl<R: Request> Exchange for TypedExchange<'_, R> {
    fn api(&self) -> ApiKey {
        R::KEY
    }

    fn encode_request(&self, version: ApiVersion, id: CorrelationId) -> Result<Encoded, EncodeError> {
        frame::request(version, id, Some("millrace"), self.request)
    }

    fn decode_response(&mut self, version: ApiVersion, frame: Bytes) -> Result<CorrelationId, DecodeError> {
        let (id, response) = frame::parse_response::<R>(version, frame)?;
        self.response = Some(response);
        Ok(id)
    }
}
