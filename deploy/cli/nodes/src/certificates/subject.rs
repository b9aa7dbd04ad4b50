//! The subject of a certificate: a node or a client. One name serves as its folder, common name and principal.
//!
//! This module must not know where files are stored or how certificates are encoded.

use std::fmt;
use std::str::FromStr;

use config::{NodeId, Role};
use metadata::principal::Principal;

/// The maximum length of a common name.
const NAME_LEN_MAX: usize = 64;

/// The CA's folder. No subject may have this name.
pub const CA_DIR: &str = "authority";

/// A node or a client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    kind: SubjectKind,
    name: String,
}

/// The variant order sorts nodes before clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SubjectKind {
    Node(Role, NodeId),
    AnyNode(Role),
    Client,
}

impl Subject {
    /// Creates a node subject, such as `broker-1` or `controller-101`.
    pub fn node(role: Role, id: NodeId) -> Self {
        Self {
            kind: SubjectKind::Node(role, id),
            name: format!("{}-{id}", role.name()),
        }
    }

    /// Creates a subject shared by all nodes of a role, such as the pods of a StatefulSet that mount one Secret.
    pub const fn any_node(role: Role, name: String) -> Self {
        Self {
            kind: SubjectKind::AnyNode(role),
            name,
        }
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the role of a node, or `None` for a client.
    pub const fn role(&self) -> Option<Role> {
        match self.kind {
            SubjectKind::Node(role, _) | SubjectKind::AnyNode(role) => Some(role),
            SubjectKind::Client => None,
        }
    }

    /// Returns the URI that binds a node's certificate to its id, so that it cannot pose as another node.
    pub fn uri(&self) -> Option<String> {
        matches!(self.kind, SubjectKind::Node(..))
            .then(|| format!("millrace:{}", self.name.replace('-', ":")))
    }

    /// Returns the principal that this subject authenticates as.
    pub fn principal(&self) -> Principal {
        Principal::user(format!("CN={}", self.name))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl FromStr for Subject {
    type Err = String;

    /// Names like `broker-1` and `controller-101` are nodes; all other names are clients.
    fn from_str(text: &str) -> Result<Self, String> {
        let id = |rest: &str| {
            let id: Option<i32> = rest.parse().ok();
            // Accept only the canonical spelling, so that there are no look-alike names.
            id.filter(|id| *id >= 0 && id.to_string() == rest).map(NodeId)
        };
        for (word, role) in [("broker", Role::Broker), ("controller", Role::Controller)] {
            if let Some(rest) = text.strip_prefix(word).and_then(|rest| rest.strip_prefix('-')) {
                return match id(rest) {
                    Some(id) => Ok(Self::node(role, id)),
                    None => Err(format!("{text:?}: expected a node.id after {word}-")),
                };
            }
        }
        let plain = |ch: char| ch.is_ascii_alphanumeric() || "-_.".contains(ch);
        let has_valid_start = text.starts_with(|ch: char| ch.is_ascii_alphanumeric());
        if !has_valid_start || !text.chars().all(plain) || text.len() > NAME_LEN_MAX {
            return Err(format!(
                "{text:?}: a name must start with a letter or digit and contain up to {NAME_LEN_MAX} \
                 letters, digits, '-', '_' and '.'"
            ));
        }
        if text == CA_DIR {
            return Err(format!("{text:?} is reserved for the CA; choose another name"));
        }
        Ok(Self {
            kind: SubjectKind::Client,
            name: text.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_names_parse_as_nodes_and_other_names_as_clients() {
        let role_and_uri = |text: &str| {
            let subject: Subject = text.parse().unwrap();
            assert_eq!(subject.name(), text);
            (subject.role(), subject.uri())
        };
        assert_eq!(
            role_and_uri("broker-1"),
            (Some(Role::Broker), Some("millrace:broker:1".to_owned()))
        );
        assert_eq!(
            role_and_uri("controller-101"),
            (Some(Role::Controller), Some("millrace:controller:101".to_owned()))
        );
        assert_eq!(role_and_uri("orders"), (None, None));
        let orders: Subject = "orders".parse().unwrap();
        assert_eq!(orders.principal().to_string(), "User:CN=orders");
    }

    /// Covers paths outside the directory, options, alternative spellings of a node, and subjects that need escaping.
    #[test]
    fn ambiguous_or_unsafe_names_are_rejected() {
        for text in [
            "",
            ".",
            "..",
            "../x",
            "a/b",
            "-x",
            ".x",
            "a b",
            "a,b",
            "a=b",
            "ü",
            "broker-",
            "broker-01",
            "broker-x",
            "controller--1",
            "authority",
        ] {
            assert!(text.parse::<Subject>().is_err(), "{text:?}");
        }
        assert!("x".repeat(65).parse::<Subject>().is_err());
    }
}
