//! Authorizes requests against the ACLs in the request's metadata image.
//!
//! This module must not know an API or the shape of its error response.

use audit::{AuditLog, Client};
use broker_network::peers::identity::{brokers_without_secret, verify_broker};
use config::{NodeId, Role};
use ids::BrokerId;
use metadata::image::Image;
use metadata::security::{AuthContext, Authorizer, CLUSTER_NAME, Operation, ResourceType};
use observe::DenialLog;
use server::Authorize;
use wire::ErrorCode;

use super::context::RequestContext;
use super::sender::Sender;

impl Authorize for RequestContext {
    fn image(&self) -> &Image {
        &self.image
    }

    fn authorizer(&self) -> Option<&Authorizer> {
        self.node.super_users.authorizer()
    }

    fn client(&self) -> AuthContext<'_> {
        AuthContext {
            principal: &self.peer.principal,
            host: self.client_host,
        }
    }

    fn denials(&self) -> &DenialLog {
        &self.node.metrics.denials
    }

    fn audit(&self) -> (&AuditLog, Client<'_>) {
        let client = Client {
            principal: &self.peer.principal,
            host: self.client_host,
            client_id: self.client_id.as_deref().unwrap_or_default(),
            service: &self.listener,
        };
        (&self.node.audit, client)
    }

    fn on_denial(&self, resource_type: ResourceType, name: &str) {
        let code = match resource_type {
            ResourceType::Topic => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            ResourceType::Group => ErrorCode::GROUP_AUTHORIZATION_FAILED,
            ResourceType::TransactionalId => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            _ => return,
        };
        self.session.failed_requests.note(code, resource_type, name);
    }
}

impl RequestContext {
    /// Like [`Self::authorize`], but cached, because most requests use the same few topics.
    pub fn authorize_topic(&self, operation: Operation, topic: &str) -> bool {
        if self.node.settings.authorizer.is_none() && !self.node.audit.is_enabled() {
            return true;
        }
        let version = self.cache_version();
        if self.authorization_cache.contains(&version, operation, topic) {
            return true;
        }
        let is_allowed = self.authorize(operation, ResourceType::Topic, topic);
        // The first access to a topic that is created later must still reach the audit log.
        if is_allowed && self.image.topic_names.contains_key(topic) {
            self.authorization_cache.insert(version, operation, topic);
        }
        is_allowed
    }

    /// Returns true if the client may write idempotently. Write permission on any topic is sufficient.
    pub fn authorize_idempotent_write(&self) -> bool {
        let can_write_any_topic = || {
            self.authorizer().is_none_or(|authorizer| {
                let acls = &self.image.security.acls;
                authorizer.authorize_by_resource_type(
                    acls,
                    self.client(),
                    Operation::Write,
                    ResourceType::Topic,
                )
            })
        };
        let is_allowed = self.authorize_cluster_quietly(Operation::IdempotentWrite) || can_write_any_topic();
        if !is_allowed {
            self.record_denial(Operation::IdempotentWrite, ResourceType::Cluster, CLUSTER_NAME);
        }
        is_allowed
    }

    /// Returns true if the client may act as broker `claimed`. Besides that broker, nodes may, and with an authorizer so
    /// may principals with ClusterAction. Without an authorizer and with a plaintext inter-broker listener all may, as in
    /// Kafka.
    pub fn authorize_as_broker(&self, claimed: BrokerId) -> bool {
        if let Sender::Broker(id) = self.sender {
            return id == claimed;
        }
        let is_node = |node_security| verify_broker(node_security, &self.peer, claimed).is_ok();
        match (&self.node.node_security, &self.node.settings.authorizer) {
            (None, None) => true,
            (Some(node_security), None) => is_node(node_security) || self.may_replicate_anonymously(claimed),
            (node_security, Some(_)) => {
                // A certificate that names a node is valid only for that node, regardless of ACLs.
                let named = self.peer.node;
                let is_other_node = named.is_some_and(|named| named != (Role::Broker, NodeId(claimed.0)));
                node_security.as_ref().is_some_and(is_node)
                    || (!is_other_node && self.authorize_cluster(Operation::ClusterAction))
            }
        }
    }

    /// A broker of an earlier release has no secret, so on a plaintext listener it looks like any client.
    fn may_replicate_anonymously(&self, claimed: BrokerId) -> bool {
        let mut listeners = self.node.settings.listeners.iter();
        let listener = listeners.find(|listener| listener.bind.name == *self.listener);
        listener.is_some_and(|listener| listener.tls.is_none() && listener.sasl.is_none())
            && brokers_without_secret(&self.image).any(|id| id == claimed)
    }

    /// Returns true if the client may send inter-broker requests: it is a broker, a node, or has ClusterAction.
    pub fn authorize_inter_broker(&self) -> bool {
        self.sender.is_broker()
            || self.node.is_node_principal(&self.peer)
            || self.authorize_cluster(Operation::ClusterAction)
    }
}
