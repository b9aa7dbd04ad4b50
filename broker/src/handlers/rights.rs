//! What a client may do, by the rules in the image that its request is answered from.
//!
//! Must not: know an API, or what its refusal looks like.

use ids::BrokerId;
use metadata::access::{AuthContext, Authorizer, CLUSTER_NAME, Operation, ResourceType};
use metadata::config::{NodeId, Role};
use observe::Denial;

use super::call::Call;
use crate::node::identity::expect_broker;

impl Call {
    /// Whether the client may do something to a resource. That he may not is counted, and told in the log.
    pub fn may(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let is_allowed = self.might(operation, resource_type, name);
        if !is_allowed {
            self.note_denial(operation, resource_type, name);
        }
        is_allowed
    }

    /// As [`Self::may`], for what most requests ask: the same few topics, again and again.
    pub fn may_with_topic(&self, operation: Operation, topic: &str) -> bool {
        if self.node.settings.authorizer.is_none() {
            return true;
        }
        let under = self.under();
        if self.remembered.has(&under, operation, topic) {
            return true;
        }
        let may = self.may(operation, ResourceType::Topic, topic);
        if may {
            self.remembered.add(under, operation, topic);
        }
        may
    }

    /// As [`Self::may`], where nothing is refused: something is left out of an answer, or another right would do.
    pub fn might(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.allows(|authorizer, asker| {
            let acls = &self.image.security.acls;
            let ruling = authorizer.authorize(acls, asker, operation, resource_type, name);
            ruling.is_allowed()
        })
    }

    /// Whether he may do something to the cluster.
    pub fn may_on_cluster(&self, operation: Operation) -> bool {
        self.may(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// As [`Self::might`], for the cluster.
    pub fn might_on_cluster(&self, operation: Operation) -> bool {
        self.might(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether he may write idempotently: that needs no right of its own where he may write to any topic.
    pub fn may_write_idempotently(&self) -> bool {
        let writes_somewhere = || {
            self.allows(|authorizer, asker| {
                let acls = &self.image.security.acls;
                authorizer.authorize_by_resource_type(acls, asker, Operation::Write, ResourceType::Topic)
            })
        };
        let may = self.might_on_cluster(Operation::IdempotentWrite) || writes_somewhere();
        if !may {
            self.note_denial(Operation::IdempotentWrite, ResourceType::Cluster, CLUSTER_NAME);
        }
        may
    }

    /// Whether the client may ask what only this broker may. Nodes may; with an authorizer also who has the right of one. Without
    /// one, and where brokers speak plain text to each other, nobody can be told from another.
    pub fn is_broker(&self, claimed: BrokerId) -> bool {
        let is_node = |nodes| expect_broker(nodes, &self.peer, claimed).is_ok();
        match (&self.node.nodes, &self.node.settings.authorizer) {
            (None, None) => true,
            (Some(nodes), None) => is_node(nodes),
            (nodes, Some(_)) => {
                // Whose certificate names a node is that one and no other, whatever the rules say.
                let named = self.peer.node;
                let is_another = named.is_some_and(|named| named != (Role::Broker, NodeId(claimed.0)));
                nodes.as_ref().is_some_and(is_node)
                    || (!is_another && self.may_on_cluster(Operation::ClusterAction))
            }
        }
    }

    /// Whether the client may ask what brokers ask of each other for transactions: a node may, and who has the right of one.
    pub fn may_as_any_broker(&self) -> bool {
        let is_node = self
            .node
            .nodes
            .as_ref()
            .is_some_and(|nodes| nodes.authorize_peer(&self.peer).is_ok());
        is_node || self.may_on_cluster(Operation::ClusterAction)
    }

    /// Without an authorizer everybody may do everything, and nothing is spent on it.
    fn allows(&self, decide: impl FnOnce(&Authorizer, AuthContext<'_>) -> bool) -> bool {
        let authorizer = self.node.settings.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| {
            let asker = AuthContext {
                principal: &self.peer.principal,
                host: self.client_host,
            };
            decide(authorizer, asker)
        })
    }

    fn note_denial(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        self.node.metrics.denials.record(Denial {
            principal: &self.peer.principal.to_string(),
            from: self.client_host,
            operation: operation.name(),
            resource_type: resource_type.name(),
            name,
        });
    }
}
