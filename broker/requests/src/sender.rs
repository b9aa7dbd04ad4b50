//! Tells the requests of brokers from those of clients.

use std::net::IpAddr;

use broker_network::peers::{broker_client, identity};
use broker_state::Node;
use ids::BrokerId;
use metadata::image::Image;
use metadata::security::{AuthContext, AuthorizationResult, CLUSTER_NAME, Operation, ResourceType};
use wire::{ApiKey, RequestHeader};

use super::session::ClientSession;

/// The connection on which a request has arrived.
pub struct Origin<'a> {
    pub listener: &'a str,
    pub host: IpAddr,
    pub session: &'a ClientSession,
}

impl Origin<'_> {
    /// Decides on an operation on the cluster, without recording anything. Returns `None` if there is no authorizer.
    pub fn authorize_cluster<'a>(
        &self,
        node: &Node,
        image: &'a Image,
        operation: Operation,
    ) -> Option<AuthorizationResult<'a>> {
        let authorizer = node.super_users.authorizer()?;
        let peer = self.session.peer();
        let client = AuthContext {
            principal: &peer.principal,
            host: self.host,
        };
        let acls = &image.security.acls;
        Some(authorizer.authorize(acls, client, operation, ResourceType::Cluster, CLUSTER_NAME))
    }
}

/// The sender of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    Client,
    /// The request has the secret of this broker.
    Broker(BrokerId),
    /// The request has the secret of this broker, on a listener to which that broker does not connect.
    WrongListener(BrokerId),
    /// A broker of an earlier release, which has no secret. It exists only while such a broker is registered.
    EarlierBroker,
    /// The request needs a broker's permissions, and has a secret that is not in the metadata. Either this broker has not applied
    /// the sender's registration yet, or the secret is made up.
    Unregistered,
}

impl Sender {
    /// Identifies the sender of a request.
    pub fn of(node: &Node, image: &Image, origin: &Origin<'_>, header: &RequestHeader) -> Self {
        let is_inter_broker = || origin.listener == node.settings.inter_broker_listener;
        if let Some(secret) = header.broker_secret {
            let is_only_for_brokers = matches!(header.api_key, ApiKey::Produce | ApiKey::ForwardSchemaWrite);
            return match identity::find_broker(image, origin.session.incarnation_of(secret)) {
                Some(id)
                    if is_inter_broker() || identity::may_connect_to(image, id, secret, origin.listener) =>
                {
                    Self::Broker(id)
                }
                Some(id) => Self::WrongListener(id),
                None if !is_only_for_brokers && has_principal_of_broker(node, image, origin) => Self::Client,
                None => Self::Unregistered,
            };
        }
        // The client ID only narrows the other conditions, so that an administrator's tools stay clients.
        let is_earlier_broker = header.client_id.as_deref() == Some(broker_client::CLIENT_ID)
            && is_inter_broker()
            && identity::brokers_without_secret(image).next().is_some()
            && has_principal_of_broker(node, image, origin);
        if is_earlier_broker {
            Self::EarlierBroker
        } else {
            Self::Client
        }
    }

    /// Returns true if the sender counts as a broker.
    pub fn is_broker(self) -> bool {
        matches!(self, Self::Broker(_) | Self::EarlierBroker)
    }
}

/// Returns true if brokers can have the principal of a connection.
fn has_principal_of_broker(node: &Node, image: &Image, origin: &Origin<'_>) -> bool {
    if node.is_node_principal(&origin.session.peer()) {
        return true;
    }
    match origin.authorize_cluster(node, image, Operation::ClusterAction) {
        Some(result) => result.is_allowed(),
        None => node.node_security.is_none(),
    }
}
