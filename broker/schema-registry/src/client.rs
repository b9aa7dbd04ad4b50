//! The client of a request, and its ACLs.

use std::net::IpAddr;

use audit::{AuditLog, Client};
use broker_state::Node;
use metadata::image::Image;
use metadata::principal::Principal;
use metadata::security::{AuthContext, Authorizer, Operation, ResourceType};
use observe::DenialLog;
use schema_registry::Permissions;
use server::Authorize;

use super::authentication::AUDIT_SERVICE;

/// An authenticated client.
#[derive(Clone, Debug)]
pub struct SchemaClient {
    pub principal: Principal,
    pub host: IpAddr,
}

impl SchemaClient {
    /// Returns the client as it appears in the audit log.
    pub fn for_audit(&self) -> Client<'_> {
        Client {
            principal: &self.principal,
            host: self.host,
            client_id: "",
            service: AUDIT_SERVICE,
        }
    }
}

/// A client with the ACLs of one metadata image.
pub struct ClientAcls<'a> {
    pub node: &'a Node,
    pub image: &'a Image,
    pub client: &'a SchemaClient,
}

impl Authorize for ClientAcls<'_> {
    fn image(&self) -> &Image {
        self.image
    }

    fn authorizer(&self) -> Option<&Authorizer> {
        self.node.super_users.authorizer()
    }

    fn client(&self) -> AuthContext<'_> {
        AuthContext {
            principal: &self.client.principal,
            host: self.client.host,
        }
    }

    fn denials(&self) -> &DenialLog {
        &self.node.metrics.denials
    }

    fn audit(&self) -> (&AuditLog, Client<'_>) {
        (&self.node.audit, self.client.for_audit())
    }
}

impl Permissions for ClientAcls<'_> {
    fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.authorize_quietly(operation, resource_type, name)
    }

    fn record_denial(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        Authorize::record_denial(self, operation, resource_type, name);
    }
}
