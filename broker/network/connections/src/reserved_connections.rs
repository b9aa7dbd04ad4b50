//! Decides which clients are still served beyond a limit: other brokers, which replication needs, and operators, who
//! diagnose the problem and raise the limit.
//!
//! This module must not consume bytes from a connection, or take a client's name for evidence.

use std::net::IpAddr;
use std::time::Duration;

use broker_network::sockets::socket::Socket;
use broker_requests::sender::{Origin, Sender};
use broker_state::Node;
use bytes::Bytes;
use metadata::image::Image;
use metadata::principal::Principal;
use metadata::security::{AuthorizationResult, Operation};
use wire::{ApiKey, Reader, RequestHeader};

use super::listener::AcceptedConnection;

/// Brokers and the CLI send their first request immediately.
const PEEK_TIMEOUT: Duration = Duration::from_secs(1);
/// The size of a request's length prefix.
const PREFIX_BYTES: usize = 4;
/// Enough for the header of a broker's request, and for the whole ApiVersions request of the CLI.
const PEEK_BYTES_MAX: usize = 256;

/// The reason to serve a client beyond a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entitlement {
    /// The client has the secret of a broker.
    Broker,
    /// See [`Sender::EarlierBroker`].
    EarlierBroker,
    /// The client has authenticated as a node or a super user, or an ACL lets its principal change the limit.
    Operator,
    /// The inter-broker listener lets this client change the limit without proof that it is an operator, and the client has
    /// asked for the private APIs. The latter only spares applications a connection that they could not use.
    PossibleOperator,
}

/// Waits for a client's first request, and returns the reason to serve the client, if there is one.
pub async fn find_entitlement(
    node: &Node,
    listener: &str,
    host: IpAddr,
    accepted: &mut AcceptedConnection,
) -> Option<Entitlement> {
    let (header, body) = peek_request(&mut accepted.socket).await?;
    let session = &accepted.session;
    session.record_requested_apis(&header, &body);
    let origin = Origin {
        listener,
        host,
        session,
    };
    let image = &node.published.load().image;
    match Sender::of(node, image, &origin, &header) {
        Sender::Broker(_) => Some(Entitlement::Broker),
        Sender::EarlierBroker => Some(Entitlement::EarlierBroker),
        Sender::Client | Sender::Unregistered | Sender::WrongListener(_) => as_operator(node, image, &origin),
    }
}

/// Returns true for the APIs that an operator's reserved connection does not get, because applications would work through it.
pub fn is_for_applications(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Produce
            | ApiKey::Fetch
            | ApiKey::ShareFetch
            | ApiKey::JoinGroup
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::ShareGroupHeartbeat
            | ApiKey::StreamsGroupHeartbeat
    )
}

fn as_operator(node: &Node, image: &Image, origin: &Origin<'_>) -> Option<Entitlement> {
    let peer = origin.session.peer();
    let permission = origin.authorize_cluster(node, image, Operation::AlterConfigs);
    let is_named = node.is_node_principal(&peer)
        || node.super_users.principals().contains(&peer.principal)
        || matches!(permission, Some(AuthorizationResult::AllowedBy(_)));
    if is_named && peer.principal != Principal::anonymous() {
        return Some(Entitlement::Operator);
    }
    let is_possible = origin.listener == node.settings.inter_broker_listener
        && permission.is_none_or(AuthorizationResult::is_allowed)
        && origin.session.wants_private_apis();
    is_possible.then_some(Entitlement::PossibleOperator)
}

/// Returns the header of the next request, and the start of its body.
async fn peek_request(socket: &mut Socket) -> Option<(RequestHeader, Reader)> {
    let mut first = [0; PEEK_BYTES_MAX];
    let peeked = task::timeout(PEEK_TIMEOUT, socket.peek(&mut first)).await;
    let request = first.get(PREFIX_BYTES..peeked.ok()?.ok()?)?;
    let mut reader = Reader::new(Bytes::copy_from_slice(request));
    Some((RequestHeader::decode(&mut reader).ok()?, reader))
}
