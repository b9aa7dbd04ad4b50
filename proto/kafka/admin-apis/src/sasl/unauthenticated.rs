//! Error responses to requests sent before authentication, in a form that the client can show to its user.
//!
//! This module must not reveal anything about the cluster.

use wire::messages::metadata::MetadataResponseTopic;
use wire::messages::{
    ApiVersionsResponse, MetadataRequest, MetadataResponse, SaslAuthenticateResponse, SaslHandshakeResponse,
};
use wire::{ApiKey, Encoded, ErrorCode, Message, Reader, RequestHeader};

use crate::response::encode;

const CODE: ErrorCode = ErrorCode::ILLEGAL_SASL_STATE;

/// Returns the API's own error response for the requests that clients start with. Other requests close the connection.
pub fn reject_unauthenticated(header: &RequestHeader, body: Reader) -> Option<Encoded> {
    let version = header.api_version;
    if !header.api_key.versions().contains(&version) {
        return None;
    }
    match header.api_key {
        ApiKey::ApiVersions => {
            let rejected = ApiVersionsResponse {
                error_code: CODE,
                ..Default::default()
            };
            encode(header, version, &rejected)
        }
        ApiKey::Metadata => reject_metadata(header, body),
        ApiKey::SaslHandshake => {
            let rejected = SaslHandshakeResponse {
                error_code: CODE,
                ..Default::default()
            };
            encode(header, version, &rejected)
        }
        ApiKey::SaslAuthenticate => {
            let rejected = SaslAuthenticateResponse {
                error_code: CODE,
                error_message: Some("SASL authentication must start with a SaslHandshake".to_owned()),
                ..Default::default()
            };
            encode(header, version, &rejected)
        }
        _ => None,
    }
}

/// Sets the error on every requested topic.
fn reject_metadata(header: &RequestHeader, mut body: Reader) -> Option<Encoded> {
    let request = MetadataRequest::decode(header.api_version, &mut body).ok()?;
    let topics = request.topics.into_iter().flatten();
    let rejected = topics.map(|topic| MetadataResponseTopic {
        error_code: CODE,
        name: Some(topic.name.unwrap_or_default()),
        topic_id: topic.topic_id,
        ..Default::default()
    });
    let rejected = MetadataResponse {
        topics: rejected.collect(),
        cluster_id: None,
        error_code: CODE,
        ..Default::default()
    };
    encode(header, header.api_version, &rejected)
}
