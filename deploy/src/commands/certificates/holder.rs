//! Whom a certificate stands for: a node or a client. One word is its folder, its subject and the user that others see.
//!
//! Must not: know where anything lies, or what a certificate looks like.

use std::fmt;
use std::str::FromStr;

use metadata::config::{NodeId, Role};
use metadata::principal::Principal;

/// The longest name that a subject can carry.
const LETTERS_MAX: usize = 64;

/// Where the authority is kept: nobody else can be called so.
pub const AUTHORITY: &str = "authority";

/// A node or a client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Holder {
    kind: Kind,
    name: String,
}

/// Nodes stand before clients wherever both are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Node(Role, NodeId),
    AnyNode(Role),
    Client,
}

impl Holder {
    /// A node: `broker-1`, `controller-101`.
    pub fn node(role: Role, id: NodeId) -> Self {
        let word = match role {
            Role::Broker => "broker",
            Role::Controller => "controller",
        };
        Self {
            kind: Kind::Node(role, id),
            name: format!("{word}-{id}"),
        }
    }

    /// All nodes of a role together, as the pods of a StatefulSet, which mount one Secret.
    pub const fn any_node(role: Role, name: String) -> Self {
        Self {
            kind: Kind::AnyNode(role),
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
            Kind::Node(role, _) | Kind::AnyNode(role) => Some(role),
            Kind::Client => None,
        }
    }

    /// What its certificate says besides the names of machines: a node may claim to be no other.
    pub fn uri(&self) -> Option<String> {
        matches!(self.kind, Kind::Node(..)).then(|| format!("millrace:{}", self.name.replace('-', ":")))
    }

    /// Whom it is for others.
    pub fn principal(&self) -> Principal {
        Principal::user(format!("CN={}", self.name))
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl FromStr for Holder {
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
                    None => Err(format!("{text:?}: the node.id must stand behind {word}-")),
                };
            }
        }
        let plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        let begins_well = text.starts_with(|letter: char| letter.is_ascii_alphanumeric());
        if !begins_well || !text.chars().all(plain) || LETTERS_MAX < text.len() {
            return Err(format!(
                "{text:?}: up to {LETTERS_MAX} letters, digits, '-', '_' and '.' are allowed, and a letter or digit first"
            ));
        }
        if text == AUTHORITY {
            return Err(format!("{text:?} is what signs; choose another name"));
        }
        Ok(Self {
            kind: Kind::Client,
            name: text.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_known_by_its_name_and_everybody_else_is_a_client() {
        let told = |text: &str| {
            let holder: Holder = text.parse().unwrap();
            assert_eq!(holder.name(), text);
            (holder.role(), holder.uri())
        };
        assert_eq!(
            told("broker-1"),
            (Some(Role::Broker), Some("millrace:broker:1".to_owned()))
        );
        assert_eq!(
            told("controller-101"),
            (Some(Role::Controller), Some("millrace:controller:101".to_owned()))
        );
        assert_eq!(told("orders"), (None, None));
        let orders: Holder = "orders".parse().unwrap();
        assert_eq!(orders.principal().to_string(), "User:CN=orders");
    }

    /// A folder outside, an option, a second spelling of a node, a subject that must be escaped.
    #[test]
    fn what_would_be_mistaken_for_something_else_is_no_name() {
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
            assert!(text.parse::<Holder>().is_err(), "{text:?}");
        }
        assert!("x".repeat(65).parse::<Holder>().is_err());
    }
}
