//! What a client may do, by the rules in the image that its request is answered from.
//!
//! Must not: know an API, or what its refusal looks like.

use ids::BrokerId;
use metadata::config::{NodeId, Role};
use metadata::security::{AuthContext, Authorizer, CLUSTER_NAME, Operation, ResourceType};
use observe::Denial;

use super::context::RequestContext;
use crate::node::identity::verify_broker;

impl RequestContext {
    /// Whether the client may do something to a resource. That he may not is counted, and told in the log.
    pub fn authorize(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let is_allowed = self.authorize_quietly(operation, resource_type, name);
        if !is_allowed {
            self.record_denial(operation, resource_type, name);
        }
        is_allowed
    }

    /// As [`Self::authorize`], for what most requests ask: the same few topics, again and again.
    pub fn authorize_topic(&self, operation: Operation, topic: &str) -> bool {
        if self.node.settings.authorizer.is_none() {
            return true;
        }
        let version = self.cache_version();
        if self.authorization_cache.contains(&version, operation, topic) {
            return true;
        }
        let is_allowed = self.authorize(operation, ResourceType::Topic, topic);
        if is_allowed {
            self.authorization_cache.insert(version, operation, topic);
        }
        is_allowed
    }

    /// As [`Self::authorize`], where nothing is refused: something is left out of an answer, or another right would do.
    pub fn authorize_quietly(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.with_authorizer(|authorizer, auth| {
            let acls = &self.image.security.acls;
            let result = authorizer.authorize(acls, auth, operation, resource_type, name);
            result.is_allowed()
        })
    }

    /// Whether he may do something to the cluster.
    pub fn authorize_cluster(&self, operation: Operation) -> bool {
        self.authorize(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// As [`Self::authorize_quietly`], for the cluster.
    pub fn authorize_cluster_quietly(&self, operation: Operation) -> bool {
        self.authorize_quietly(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether he may write idempotently: that needs no right of its own where he may write to any topic.
    pub fn authorize_idempotent_write(&self) -> bool {
        let can_write_any_topic = || {
            self.with_authorizer(|authorizer, auth| {
                let acls = &self.image.security.acls;
                authorizer.authorize_by_resource_type(acls, auth, Operation::Write, ResourceType::Topic)
            })
        };
        let is_allowed = self.authorize_cluster_quietly(Operation::IdempotentWrite) || can_write_any_topic();
        if !is_allowed {
            self.record_denial(Operation::IdempotentWrite, ResourceType::Cluster, CLUSTER_NAME);
        }
        is_allowed
    }

    /// Whether the client may ask what only this broker may. Nodes may; with an authorizer also who has the right of one. Without
    /// one, and where brokers speak plain text to each other, nobody can be told from another.
    pub fn authorize_as_broker(&self, claimed: BrokerId) -> bool {
        let is_node = |node_security| verify_broker(node_security, &self.peer, claimed).is_ok();
        match (&self.node.node_security, &self.node.settings.authorizer) {
            (None, None) => true,
            (Some(node_security), None) => is_node(node_security),
            (node_security, Some(_)) => {
                // Whose certificate names a node is that one and no other, whatever the rules say.
                let named = self.peer.node;
                let is_other_node = named.is_some_and(|named| named != (Role::Broker, NodeId(claimed.0)));
                node_security.as_ref().is_some_and(is_node)
                    || (!is_other_node && self.authorize_cluster(Operation::ClusterAction))
            }
        }
    }

    /// Whether the client may ask what brokers ask of each other for transactions: a node may, and who has the right of one.
    pub fn authorize_inter_broker(&self) -> bool {
        let is_node = self
            .node
            .node_security
            .as_ref()
            .is_some_and(|node_security| node_security.authorize_peer(&self.peer).is_ok());
        is_node || self.authorize_cluster(Operation::ClusterAction)
    }

    /// Without an authorizer everybody may do everything, and nothing is spent on it.
    fn with_authorizer(&self, decide: impl FnOnce(&Authorizer, AuthContext<'_>) -> bool) -> bool {
        let authorizer = self.node.settings.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| {
            let auth = AuthContext {
                principal: &self.peer.principal,
                host: self.client_host,
            };
            decide(authorizer, auth)
        })
    }

    fn record_denial(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        self.node.metrics.denials.record(Denial {
            principal: &self.peer.principal.to_string(),
            from: self.client_host,
            operation: operation.name(),
            resource_type: resource_type.name(),
            name,
        });
    }
}
