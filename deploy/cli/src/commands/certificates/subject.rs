//! Whom a certificate stands for: a node or a client. One word is its folder, its subject and the user that others see.
//!
//! Must not: know where anything lies, or what a certificate looks like.

use std::fmt;
use std::str::FromStr;

use metadata::config::{NodeId, Role};
use metadata::principal::Principal;

/// The longest name that a subject can carry.
const NAME_LEN_MAX: usize = 64;

/// Where the authority is kept: nobody else can be called so.
pub const CA_DIR: &str = "authority";

/// A node or a client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    kind: SubjectKind,
    name: String,
}

/// Nodes stand before clients wherever both are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SubjectKind {
    Node(Role, NodeId),
    AnyNode(Role),
    Client,
}

impl Subject {
    /// A node: `broker-1`, `controller-101`.
    pub fn node(role: Role, id: NodeId) -> Self {
        let word = match role {
            Role::Broker => "broker",
            Role::Controller => "controller",
        };
        Self {
            kind: SubjectKind::Node(role, id),
            name: format!("{word}-{id}"),
        }
    }

    /// All nodes of a role together, as the pods of a StatefulSet, which mount one Secret.
    pub const fn any_node(role: Role, name: String) -> Self {
        Self {
            kind: SubjectKind::AnyNode(role),
            name,
        }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether it is a node, and which part of a cluster.
    pub const fn role(&self) -> Option<Role> {
        match self.kind {
            SubjectKind::Node(role, _) | SubjectKind::AnyNode(role) => Some(role),
            SubjectKind::Client => None,
        }
    }

    /// What its certificate says besides the names of machines: a node may claim to be no other.
    pub fn uri(&self) -> Option<String> {
        matches!(self.kind, SubjectKind::Node(..))
            .then(|| format!("millrace:{}", self.name.replace('-', ":")))
    }

    /// Whom it is for others.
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

    /// `broker-1` and `controller-101` are nodes, everybody else is a client.
    fn from_str(text: &str) -> Result<Self, String> {
        let id = |rest: &str| {
            let id: Option<i32> = rest.parse().ok();
            // Only as it is written back, so that nobody else is called nearly the same.
            id.filter(|id| 0 <= *id && id.to_string() == rest).map(NodeId)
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
        if !has_valid_start || !text.chars().all(plain) || NAME_LEN_MAX < text.len() {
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
        let reported = |text: &str| {
            let subject: Subject = text.parse().unwrap();
            assert_eq!(subject.name(), text);
            (subject.role(), subject.uri())
        };
        assert_eq!(
            reported("broker-1"),
            (Some(Role::Broker), Some("millrace:broker:1".to_owned()))
        );
        assert_eq!(
            reported("controller-101"),
            (Some(Role::Controller), Some("millrace:controller:101".to_owned()))
        );
        assert_eq!(reported("orders"), (None, None));
        let orders: Subject = "orders".parse().unwrap();
        assert_eq!(orders.principal().to_string(), "User:CN=orders");
    }

    /// A folder outside, an option, a second spelling of a node, a subject that must be escaped.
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
