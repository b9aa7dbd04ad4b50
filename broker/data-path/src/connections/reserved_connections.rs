//! Identifies the clients that are still served when all connection slots are taken: other brokers, which replication
//! needs, and the CLI, which diagnoses the problem.
//!
//! This module must not consume bytes from a connection. This module only peeks at the bytes.

use std::time::Duration;

use broker_node::sockets::socket::Socket;
use bytes::Bytes;
use wire::{Reader, RequestHeader};

use super::client_kind::ClientKind;

/// Brokers and the CLI send their first request immediately.
const PEEK_TIMEOUT: Duration = Duration::from_secs(1);
/// The size of a request's length prefix.
const PREFIX_BYTES: usize = 4;
/// Enough for the header of their first request.
const HEADER_BYTES_MAX: usize = 128;

/// Returns true if the client ID in the first request is a broker's or the CLI's.
pub async fn is_internal_client(socket: &mut Socket) -> bool {
    let mut first = [0; HEADER_BYTES_MAX];
    let peeked = task::timeout(PEEK_TIMEOUT, socket.peek(&mut first)).await;
    matches!(peeked, Ok(Ok(count)) if has_internal_client_id(&first[..count]))
}

fn has_internal_client_id(request: &[u8]) -> bool {
    let header = request.get(PREFIX_BYTES..).unwrap_or_default();
    let header = RequestHeader::decode(&mut Reader::new(Bytes::copy_from_slice(header)));
    header.is_ok_and(|header| ClientKind::of(&header) != ClientKind::Application)
}

#[cfg(test)]
mod tests {
    use wire::messages::api_versions::ApiVersionsRequest;
    use wire::messages::fetch::FetchRequest;
    use wire::{ApiVersion, CorrelationId, frame};

    use super::*;

    #[test]
    fn brokers_and_the_cli_are_recognized_by_their_first_request() {
        let hello = |name| {
            let request = ApiVersionsRequest::default();
            frame::request(ApiVersion(4), CorrelationId(1), name, &request)
                .unwrap()
                .into_bytes()
        };
        let fetch = frame::request(
            ApiVersion(13),
            CorrelationId(1),
            Some("millrace-replica"),
            &FetchRequest::default(),
        );
        assert!(has_internal_client_id(&hello(Some("millrace"))));
        assert!(has_internal_client_id(&fetch.unwrap().into_bytes()));
        for other in [None, Some(""), Some("millrace-bench"), Some("orders")] {
            assert!(!has_internal_client_id(&hello(other)), "{other:?}");
        }
        assert!(!has_internal_client_id(b"GET / HTTP/1.1\r\n\r\n"));
        assert!(!has_internal_client_id(b"\0\0"));
    }
}
