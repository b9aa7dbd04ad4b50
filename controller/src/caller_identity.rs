//! Verifies the node ID that a caller claims. With TLS, it must match the node that the certificate names, if it names
//! one. Over plaintext, every claim is accepted.
//!
//! This module must not admit connections. Admission is decided before a call is read.

use config::{NodeId, Role};
use net::Caller;
use tls::Peer;
use tonic::Request;

/// The authenticated identity of a caller; empty over plaintext.
#[derive(Clone, Debug, Default)]
pub struct CallerIdentity(Option<Peer>);

impl CallerIdentity {
    /// Returns the identity of the request's sender.
    pub fn from_request<T>(request: &Request<T>) -> CallerIdentity {
        let caller = request.extensions().get::<Caller>();
        CallerIdentity(caller.and_then(|caller| caller.peer.clone()))
    }

    /// Returns true if the caller is authenticated.
    pub fn is_authenticated(&self) -> bool {
        self.0.is_some()
    }

    /// Checks that the caller may act as this broker.
    ///
    /// # Errors
    /// A message that includes the identity in the caller's certificate.
    pub fn verify_broker(&self, id: i32) -> Result<(), String> {
        self.verify(Role::Broker, id)
    }

    /// Checks that the caller may act as this controller.
    ///
    /// # Errors
    /// As [`Self::verify_broker`].
    pub fn verify_controller(&self, id: i32) -> Result<(), String> {
        self.verify(Role::Controller, id)
    }

    fn verify(&self, role: Role, id: i32) -> Result<(), String> {
        let Some(Peer {
            principal,
            node: Some((named_role, named)),
        }) = &self.0
        else {
            return Ok(());
        };
        if (*named_role, *named) == (role, NodeId(id)) {
            return Ok(());
        }
        let claimed = role_name(role);
        let certified = role_name(*named_role);
        Err(format!(
            "the caller claims to be {claimed} {id}, but its certificate ({principal}) is that of \
             {certified} {named}; each node needs its own certificate (ssl.keystore.location)"
        ))
    }
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Broker => "broker",
        Role::Controller => "controller",
    }
}

#[cfg(test)]
mod tests {
    use metadata::principal::Principal;

    use super::*;

    fn identity(node: Option<(Role, NodeId)>) -> CallerIdentity {
        let principal = Principal::user("CN=node");
        CallerIdentity(Some(Peer { principal, node }))
    }

    #[test]
    fn caller_must_be_the_node_that_its_certificate_names() {
        let broker = identity(Some((Role::Broker, NodeId(1))));
        assert_eq!(broker.verify_broker(1), Ok(()));
        let error = broker.verify_broker(2).unwrap_err();
        assert!(
            error.contains("broker 2") && error.contains("that of broker 1"),
            "{error}"
        );
        assert!(broker.verify_controller(1).is_err());
    }

    #[test]
    fn certificate_without_a_node_name_is_valid_for_any_node() {
        for caller in [CallerIdentity::default(), identity(None)] {
            assert_eq!(caller.verify_broker(1), Ok(()));
            assert_eq!(caller.verify_controller(101), Ok(()));
        }
    }
}
