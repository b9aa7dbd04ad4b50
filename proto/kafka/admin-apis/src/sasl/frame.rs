//! Parses the frames that a client sends during a SASL exchange.

use bytes::Bytes;
use config::SaslMechanism;
use sasl::SaslServer;
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use wire::{ApiKey, Message, Reader, RequestHeader};

use super::failure::{AuthFailureReason, not_authenticated};
use super::state::{FrameKind, SaslFraming};

/// A frame's kind for the SASL state machine, and the data needed to respond to it.
pub struct SaslFrame {
    pub kind: FrameKind,
    /// A raw token has no header.
    pub header: Option<RequestHeader>,
    pub body: Reader,
    pub payload: FramePayload,
}

/// The part of a frame that the exchange reads.
pub enum FramePayload {
    Mechanism(String),
    Token(Bytes),
    Other,
}

/// Parses a frame without its length prefix.
pub fn parse_frame(
    server: &SaslServer,
    framing: SaslFraming,
    frame: Bytes,
) -> Result<SaslFrame, AuthFailureReason> {
    // An authenticated client may send large requests, but not large tokens.
    if (server.settings().receive_bytes_max as usize) < frame.len() {
        return Err(not_authenticated(format!(
            "the client sent a SASL token of {} bytes, which exceeds the limit",
            frame.len()
        )));
    }
    let mut body = Reader::new(frame.clone());
    if framing == SaslFraming::Raw {
        return Ok(SaslFrame {
            kind: FrameKind::Token,
            header: None,
            body,
            payload: FramePayload::Token(frame),
        });
    }
    match RequestHeader::decode(&mut body) {
        Ok(header) => parse_request(server, header, body),
        Err(_) => Err(not_authenticated(
            "the client sent data that is not a Kafka request".to_owned(),
        )),
    }
}

/// Parses a request whose header is already decoded.
pub fn parse_request(
    server: &SaslServer,
    header: RequestHeader,
    mut body: Reader,
) -> Result<SaslFrame, AuthFailureReason> {
    let version = header.api_version;
    let is_supported = header.api_key.versions().contains(&version);
    let malformed = |_| not_authenticated(format!("the client sent a malformed {} request", header.api_key));
    let body_copy = body.clone();
    let (kind, payload) = match header.api_key {
        // Unsupported versions also get a response.
        ApiKey::ApiVersions => (FrameKind::ApiVersions, FramePayload::Other),
        ApiKey::SaslHandshake | ApiKey::SaslAuthenticate if !is_supported => {
            return Err(not_authenticated(format!(
                "the client requested unsupported version {version} of {}",
                header.api_key
            )));
        }
        ApiKey::SaslHandshake => {
            let requested = SaslHandshakeRequest::decode(version, &mut body).map_err(malformed)?;
            let mechanism = SaslMechanism::from_name(&requested.mechanism);
            let kind = FrameKind::Handshake {
                mechanism: mechanism.filter(|mechanism| server.settings().mechanisms.contains(mechanism)),
                framing: if version.0 == 0 {
                    SaslFraming::Raw
                } else {
                    SaslFraming::Requests
                },
            };
            (kind, FramePayload::Mechanism(requested.mechanism))
        }
        ApiKey::SaslAuthenticate => {
            let requested = SaslAuthenticateRequest::decode(version, &mut body).map_err(malformed)?;
            (FrameKind::Token, FramePayload::Token(requested.auth_bytes))
        }
        _ => (FrameKind::Other, FramePayload::Other),
    };
    Ok(SaslFrame {
        kind,
        header: Some(header),
        body: body_copy,
        payload,
    })
}
