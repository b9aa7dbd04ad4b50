//! Who a caller may say that he is. By TLS that is the one node that his certificate names, where it names one; in plain text
//! everybody is believed.
//!
//! Must not: let anybody in; that is decided before a call is read.

use metadata::config::{NodeId, Role};
use net::Caller;
use tls::Peer;
use tonic::Request;

/// What is known of a caller beside his own words; nothing in plain text.
#[derive(Clone, Debug, Default)]
pub struct CallerIdentity(Option<Peer>);

impl CallerIdentity {
    /// Of whoever sent this.
    pub fn from_request<T>(request: &Request<T>) -> CallerIdentity {
        let caller = request.extensions().get::<Caller>();
        CallerIdentity(caller.and_then(|caller| caller.peer.clone()))
    }

    /// Whether he showed who he is.
    pub fn is_authenticated(&self) -> bool {
        self.0.is_some()
    }

    /// Whether he can be this broker.
    ///
    /// # Errors
    /// Why not, with what his certificate says.
    pub fn verify_broker(&self, id: i32) -> Result<(), String> {
        self.verify(Role::Broker, id)
    }

    /// Whether he can be this controller.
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
        let (claimed, certified) = (role_name(role), role_name(*named_role));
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
        let refused = broker.verify_broker(2).unwrap_err();
        assert!(
            refused.contains("broker 2") && refused.contains("that of broker 1"),
            "{refused}"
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
