//! Node IDs and roles.

use std::fmt;

/// The id of a node, as in `node.id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Controller,
    Broker,
}

impl Role {
    /// Returns the value of `process.roles`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Role::Controller => "controller",
            Role::Broker => "broker",
        }
    }

    /// Returns the name of a node's first listener.
    pub(super) fn listener(self) -> &'static str {
        match self {
            Role::Controller => "CONTROLLER",
            Role::Broker => "PLAINTEXT",
        }
    }

    /// Returns the name of the program.
    pub(super) fn binary(self) -> String {
        format!("millrace-{}", self.name())
    }
}

impl NodeId {
    /// Returns the role of the node with this ID.
    pub fn role(self) -> Role {
        if self.0 > 100 {
            Role::Controller
        } else {
            Role::Broker
        }
    }
}

/// Broker `n`, counted from 1.
pub const fn broker(n: u32) -> NodeId {
    NodeId(n)
}

/// Controller `n`, counted from 1.
pub const fn controller(n: u32) -> NodeId {
    NodeId(100 + n)
}
