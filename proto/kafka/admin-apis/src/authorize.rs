//! Authorizes requests against the ACLs in the request's metadata image.
//!
//! This module must not know an API or the shape of its error response.

use audit::{AuditLog, Client, Event, Kind, Resource};
use metadata::image::Image;
use metadata::security::{AuthContext, Authorizer, CLUSTER_NAME, Operation, ResourceType};
use observe::{Denial, DenialLog};

/// The authorization of one request.
#[doc(alias = "AuthHelper")]
pub trait Authorize {
    /// Returns the metadata image for the whole response (R5.53).
    fn image(&self) -> &Image;

    /// Returns the node's authorizer. `None` allows every request.
    fn authorizer(&self) -> Option<&Authorizer>;

    /// Returns the client's principal and address.
    fn client(&self) -> AuthContext<'_>;

    /// Returns the log of denied requests.
    fn denials(&self) -> &DenialLog;

    /// Returns the audit log, and the client as it appears there.
    fn audit(&self) -> (&AuditLog, Client<'_>);

    /// Returns true if the client may perform `operation` on the resource. A denial is counted and logged.
    fn authorize(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let is_allowed = self.authorize_quietly(operation, resource_type, name);
        if is_allowed {
            self.record_access(operation, resource_type, name);
        } else {
            self.record_denial(operation, resource_type, name);
        }
        is_allowed
    }

    /// Like [`Self::authorize`], but nothing is logged or counted. Use it to filter a response, or when another
    /// ACL may still allow the request.
    fn authorize_quietly(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            let acls = &self.image().security.acls;
            let result = authorizer.authorize(acls, self.client(), operation, resource_type, name);
            result.is_allowed()
        })
    }

    /// Returns true if a listing may show the resource. A denial goes only to the audit log, where Kafka logs one too.
    fn authorize_for_listing(&self, resource_type: ResourceType, name: &str) -> bool {
        let is_allowed = self.authorize_quietly(Operation::Describe, resource_type, name);
        if !is_allowed {
            self.audit_denial(Operation::Describe, resource_type, name);
        }
        is_allowed
    }

    /// Adds a denial only to the audit log.
    fn audit_denial(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        let (log, client) = self.audit();
        log.record(|| denial_event(client, operation, resource_type, name));
    }

    /// Like [`Self::authorize`], for the cluster.
    fn authorize_cluster(&self, operation: Operation) -> bool {
        self.authorize(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Like [`Self::authorize_quietly`], for the cluster.
    fn authorize_cluster_quietly(&self, operation: Operation) -> bool {
        self.authorize_quietly(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Adds an allowed operation to the audit log, unless its topic does not exist.
    fn record_access(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        let (log, client) = self.audit();
        if log.is_enabled()
            && (resource_type != ResourceType::Topic || self.image().topic_names.contains_key(name))
        {
            log.record_access(client, operation.name(), resource_type.name(), name);
        }
    }

    /// Counts and logs a denial.
    fn record_denial(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        let (log, client) = self.audit();
        record_denial(self.denials(), log, client, (operation, resource_type, name));
        self.on_denial(resource_type, name);
    }

    /// Lets the node remember the resource that the client was denied.
    fn on_denial(&self, _resource_type: ResourceType, _name: &str) {}
}

/// Adds a denial to the metrics, the node's log and the audit log.
pub fn record_denial(
    denials: &DenialLog,
    log: &AuditLog,
    client: Client<'_>,
    (operation, resource_type, name): (Operation, ResourceType, &str),
) {
    denials.record(Denial {
        principal: &client.principal.to_string(),
        from: client.host,
        operation: operation.name(),
        resource_type: resource_type.name(),
        name,
    });
    log.record(|| denial_event(client, operation, resource_type, name));
}

fn denial_event(client: Client<'_>, operation: Operation, resource_type: ResourceType, name: &str) -> Event {
    Event::new(
        Kind::Denial,
        client,
        operation.name(),
        vec![Resource::new(resource_type.name(), &name)],
    )
}
